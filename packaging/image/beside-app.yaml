# A daemon beside an application: docs/start/INSTALLATION.md, Containers.
services:
  hearsay:
    image: hearsay:0.7.0
    user: "998:999"
    network_mode: host  # so that other machines reach it
    restart: unless-stopped
    stop_grace_period: 10s  # Docker's default; on podman 4.3, Compose would kill it at once
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: 512m
    pids_limit: 128
    healthcheck:
      test: ["CMD", "hearsay", "key", "show"]
      interval: 10s
      timeout: 5s
    volumes:
      - state:/var/lib/hearsay
      - socket:/run/hearsay
      - ./rights.toml:/etc/hearsay/conf.d/00-rights.toml:ro
  # Retried until the daemon is there. It changes nothing on a host that has joined already.
  join:
    image: hearsay:0.7.0
    entrypoint: ["/usr/bin/hearsay"]
    command: ["network", "join", "--token-file", "/run/secrets/token"]  # without multicast, add "--seed", "HOST"
    user: "0:999"
    network_mode: none
    restart: on-failure
    read_only: true
    cap_drop: [ALL]
    cap_add: [DAC_OVERRIDE]  # to read the token, whoever owns it
    security_opt: ["no-new-privileges:true"]
    mem_limit: 64m
    depends_on: [hearsay]
    secrets: [token]
    volumes: ["socket:/run/hearsay"]
  app:
    image: your-application:latest
    user: "10001"  # the daemon lets the uids 0 and 998 do everything
    group_add: ["999"]
    restart: unless-stopped
    depends_on: [hearsay]
    volumes: ["socket:/run/hearsay:ro"]
secrets:
  token:
    file: ./token
volumes:
  state:
  socket:
    # In a tmpfs, the daemon's record of delivered requests outlasts a crash of its container while the application runs.
    driver_opts: {type: tmpfs, device: tmpfs, o: "uid=998,gid=999,mode=0750"}

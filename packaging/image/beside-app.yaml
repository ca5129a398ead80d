# A daemon beside an application: docs/INSTALLATION.md, Containers.
services:
  hearsay:
    image: hearsay:latest
    network_mode: host  # so that other machines reach it
    restart: unless-stopped
    volumes: ["state:/var/lib/hearsay", "socket:/run/hearsay"]
  # Retried until the daemon is there. It changes nothing on a host that has joined already.
  join:
    image: hearsay:latest
    entrypoint: ["/usr/bin/hearsay"]
    command: ["network", "join", "--token-file", "/run/secrets/token"]  # without multicast, add "--seed", "HOST"
    user: root  # to read the token, whoever owns it
    network_mode: none
    restart: on-failure
    depends_on: [hearsay]
    secrets: [token]
    volumes: ["socket:/run/hearsay"]
  app:
    image: your-application:latest
    restart: unless-stopped
    depends_on: [hearsay]
    group_add: ["${HEARSAY_GID:?the number of the group hearsay in its image}"]
    volumes: ["socket:/run/hearsay"]
secrets:
  token:
    file: ./token
volumes:
  state:
  socket:

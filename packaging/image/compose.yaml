# Three hosts that find each other by multicast: docs/start/INSTALLATION.md, Containers.
services:
  alpha:
    image: hearsay:latest
    container_name: hearsay-alpha
    hostname: alpha
    stop_grace_period: 10s  # Docker's default; on podman 4.3, Docker Compose would kill it at once
    volumes: ["alpha:/var/lib/hearsay"]
  beta:
    image: hearsay:latest
    container_name: hearsay-beta
    hostname: beta
    stop_grace_period: 10s
    volumes: ["beta:/var/lib/hearsay"]
  gamma:
    image: hearsay:latest
    container_name: hearsay-gamma
    hostname: gamma
    stop_grace_period: 10s
    volumes: ["gamma:/var/lib/hearsay"]
volumes:
  alpha:
  beta:
  gamma:

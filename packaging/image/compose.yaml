# Three hosts that find each other by multicast: docs/INSTALLATION.md, Containers.
services:
  alpha:
    image: hearsay:latest
    container_name: hearsay-alpha
    hostname: alpha
    volumes: ["alpha:/var/lib/hearsay"]
  beta:
    image: hearsay:latest
    container_name: hearsay-beta
    hostname: beta
    volumes: ["beta:/var/lib/hearsay"]
  gamma:
    image: hearsay:latest
    container_name: hearsay-gamma
    hostname: gamma
    volumes: ["gamma:/var/lib/hearsay"]
volumes:
  alpha:
  beta:
  gamma:

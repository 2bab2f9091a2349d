services:
  site:
    image: lab/base:1
    command: [python3, -m, http.server, "8088", --directory, /pages]
    init: true
    restart: unless-stopped
    ports: ["8088:8088"]
    volumes: ["pages:/pages"]
  clock:
    image: lab/base:1
    command: [sh, -c, "trap 'exit 0' TERM; echo tick; sleep infinity & wait"]
    restart: unless-stopped
volumes:
  pages: {}

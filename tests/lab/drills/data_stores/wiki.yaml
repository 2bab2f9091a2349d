services:
  wiki:
    image: keeper:1
    restart: always
    stop_grace_period: 1s
    volumes: ["pages:/pages", "shared:/shared", "./uploads:/uploads", "/srv/wiki:/files", "/srv/media:/media"]
volumes:
  pages: {}
  shared: {external: true}

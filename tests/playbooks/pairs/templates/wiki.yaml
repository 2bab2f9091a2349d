services:
  wiki:
    image: registry.example.org/wiki:1
    volumes: ["pages:/pages"]
volumes:
  pages:

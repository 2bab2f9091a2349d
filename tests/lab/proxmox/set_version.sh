#!/bin/bash
# Installs an empty package pve-container, whose version the `pct` stand-in imitates: set_version.sh VERSION.
set -euo pipefail
cd "$(mktemp -d)"
install -d package/DEBIAN
printf 'Package: pve-container\nVersion: %s\nArchitecture: all\nMaintainer: lab\nDescription: stand-in\n' "$1" >package/DEBIAN/control
dpkg-deb --build package
dpkg --install package.deb

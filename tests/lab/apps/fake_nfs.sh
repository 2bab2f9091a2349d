#!/bin/sh
# Replaces mount.nfs with a stand-in that mounts a local directory, because the lab's kernel may lack NFS.
set -eu
cat >/usr/local/sbin/mount.nfs <<'END'
#!/bin/sh
mkdir -p "/srv/$1" && exec mount --bind "/srv/$1" "$2"
END
chmod +x /usr/local/sbin/mount.nfs
dpkg-divert --quiet --local --rename --divert /usr/sbin/mount.nfs.real --add /usr/sbin/mount.nfs
ln -sf /usr/local/sbin/mount.nfs /usr/sbin/mount.nfs

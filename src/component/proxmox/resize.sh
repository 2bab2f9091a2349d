# shellcheck shell=sh
# hac_pct_resize ID SIZE: grows the root disk. `pct resize` exits with 0 even if its task fails.
hac_pct_resize() {
    pct resize "$1" rootfs "$2" || exit
    hac_size=$(pct config "$1" --current 1 | sed -n 's/^rootfs: .*size=\([^,]*\).*/\1/p')
    [ "$(numfmt --from=iec "$hac_size")" -ge "$(numfmt --from=iec "$2")" ] && return
    echo "the disk of container $1 still has $hac_size instead of $2; check the free space with \`pvesm status\`" >&2
    exit 1
}

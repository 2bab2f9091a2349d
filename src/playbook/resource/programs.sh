# shellcheck shell=sh
# Installs the package, if `write_files` writes it, and points the links at it. Arguments: LIBRARY HASH LINK...
library=$1 hash=$2
shift 2
umask 022
install -d "$library" "$library/programs"
cd "$library" || exit
rm -rf .new
mkdir .new
(cd .new && write_files)
if [ -d .new/hacluster_node ]; then
    # Without bytecode, the programs only start more slowly.
    python3 -Im compileall -q .new 2>/dev/null || :
    find .new -exec sync {} +
    rm -rf "$hash"
    mv -T .new "$hash"
fi
rm -rf .new
for link; do
    ln -sfn "../$hash" programs/.new
    mv -T programs/.new "programs/$link"
done
sync . programs

# An earlier package stays while a launcher uses it, or a rollback could restore such a launcher.
used=$(grep -rhsoI 'programs/[a-z0-9_.]*-[0-9a-f]*' /usr/local/sbin /usr/local/lib/hacluster-* /etc "$HAC_STATE/undo" || :)
for link in programs/*; do
    case "$used $* " in *"${link#*/}"*) ;; *) rm -f "$link" ;; esac
done
for package in [0-9a-f]???????????????; do
    [ -n "$(find programs -lname "../$package")" ] || rm -rf "$package"
done

# shellcheck shell=sh
# How a name is acted on in a folder that may be somebody else's, who may put
# another thing in its place at any moment: we go into the folder for good, and
# what takes more than one call is made where nobody else can change it.

# hac_enter PATH: into its directory, for good: whoever may write on the way
# there cannot lead what follows elsewhere.
hac_enter() {
    hac_dir=${1%/*}/ hac_to=${1##*/}
    hac_tmp=.$hac_to.hacluster hac_name=./$hac_to hac_ours=
    cd -P -- "$hac_dir" || return 1
    [ "${PWD%/}/" = "$hac_dir" ] || hac_linked "$hac_dir"
}

# hac_linked DIR, where we are: a link on the way counts only where nobody else
# could have put it.
hac_linked() {
    hac_way='' hac_rest=${1#/} hac_link='' hac_others=''
    while [ -n "$hac_rest" ]; do
        hac_part=${hac_rest%%/*} hac_rest=${hac_rest#*/}
        [ -n "$hac_part" ] || continue
        hac_way=$hac_way/$hac_part
        # In a folder as /tmp nobody can put another thing in the place of ours.
        [ -n "$(find "$hac_way" -maxdepth 0 -user "$(id -u)" \( -type l -o ! -perm /022 -o -perm -1000 \))" ] ||
            hac_others=${hac_others:-$hac_way}
        [ -L "$hac_way" ] || continue
        hac_link=$hac_way
        if [ -n "$hac_others" ]; then
            echo "refusing to write through symbolic link $hac_way, because other users can modify $hac_others; specify the target path instead" >&2
            return 1
        fi
    done
    [ -n "$hac_link" ] || [ "$PWD" = "${hac_way:-/}" ] || {
        echo "$1 now resolves to $PWD: another process is modifying the path" >&2
        return 1
    }
}

# hac_desk, in a directory that was entered: where new things are made. hac_new is
# their path until they are whole, hac_name the one they get, hac_shown what a program
# is told. Where others may write, it is a folder of ours: they can neither change
# what lies in it, nor move it out of their own.
# shellcheck disable=SC2034 # hac_fill reads hac_shown
hac_desk() {
    if [ -e "./$hac_tmp" ] || [ -L "./$hac_tmp" ]; then rm -rf -- "./$hac_tmp" || return 2; fi
    hac_new=./$hac_tmp hac_shown=$hac_dir$hac_tmp
    [ ! -O . ] || [ -n "$(find . -maxdepth 0 -perm /022)" ] || return 0
    hac_id=$(stat -c %d:%i .) && mkdir -m 0700 -- "./$hac_tmp" && cd -P -- "./$hac_tmp" || return 2
    case $(stat -c '%u %a %d:%i' . ..) in
    "$(id -u) 700 "*" $hac_id" | "$(id -u) 2700 "*" $hac_id") ;;
    *)
        echo "temporary directory $hac_dir$hac_tmp was modified or replaced by another process" >&2
        exit 1
        ;;
    esac
    hac_new=./$hac_to hac_name=../$hac_to hac_shown=$hac_dir$hac_tmp/$hac_to hac_ours=yes
}

# hac_tidy: back in the directory, whose new names are on the disk.
hac_tidy() {
    [ -z "$hac_ours" ] || cd -P .. || return 1
    if [ -e "./$hac_tmp" ] || [ -L "./$hac_tmp" ]; then rm -rf -- "./$hac_tmp"; fi
    sync .
}

# hac_folder PATH MODE [OWNER GROUP]: a directory. Those above it that are missing
# are made too, for us.
hac_folder() (
    set -- "${1%/}" "$2" "${3:-}" "${4:-}"
    [ -d "${1%/*}/" ] || hac_folder "${1%/*}" 00755 || exit 1
    hac_enter "$1" || exit 1
    if [ ! -e "$hac_name" ] && [ ! -L "$hac_name" ]; then mkdir -m 0700 -- "$hac_name" || exit 1; fi
    hac_id=$(stat -c %d:%i .) && cd -P -- "$hac_name" || exit 1
    [ "$(stat -c %d:%i .. .)" = "$hac_id
$(stat -c %d:%i "../$hac_to")" ] || {
        echo "$1 is a symbolic link or is being modified by another process: nothing was changed" >&2
        exit 1
    }
    [ -z "$3" ] || chown -- "$3:$4" . || exit 1
    chmod "$2" .
)

# hac_own PATH MODE OWNER GROUP: a file's, by a second name that only we can change.
hac_own() (
    hac_enter "$1" || exit 1
    { hac_desk && hac_owned "$@" && hac_status=0; } || hac_status=1
    hac_tidy && exit "$hac_status"
)

hac_owned() {
    ln -P -- "$hac_name" "$hac_new" || return 1
    if [ -L "$hac_new" ] || [ ! -f "$hac_new" ] || [ "$(stat -c %h "$hac_new")" != 2 ]; then
        echo "cannot change the owner and mode of $1: it is not a regular file, or it has other hard links" >&2
        return 1
    fi
    chown -- "$3:$4" "$hac_new" && chmod "$2" "$hac_new"
}

# hac_link PATH TARGET
hac_link() (
    hac_enter "$1" || exit 1
    if [ -e "$hac_name" ] && [ ! -L "$hac_name" ]; then
        echo "$1 exists and is not a symbolic link: move or remove it first" >&2
        exit 1
    fi
    ln -sfnT -- "$2" "$hac_name" && sync .
)

# hac_erase PATH: removes it with its contents. A mounted file system may hold other data, so
# nothing is removed if one is mounted at or below PATH.
hac_erase() (
    [ -d "${1%/*}/" ] || exit 0
    hac_enter "${1%/}" || exit 1
    hac_mount=$(findmnt -ln -o TARGET | hac_at="${PWD%/}/$hac_to/" awk 'index($0 "/", ENVIRON["hac_at"]) == 1 { print; exit }')
    if [ -n "$hac_mount" ]; then
        echo "$hac_mount is a mount point, so $1 was not removed: unmount it and run the command again" >&2
        exit 1
    fi
    rm -rf --one-file-system -- "$hac_name" && sync .
)

# hac_rmdir PATH: only where nothing lies in it.
hac_rmdir() (
    hac_enter "${1%/}" && rmdir -- "$hac_name" && sync .
)

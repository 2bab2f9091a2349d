# shellcheck shell=sh
# Race-free file operations in directories that other users may write to. Such a user can swap an
# entry at any time, so these functions change into the directory first and perform multi-step
# operations in a private location.

# hac_enter PATH: changes into the parent directory of PATH, so that a later change to an ancestor
# cannot redirect the operations that follow.
hac_enter() {
    hac_dir=${1%/*}/ hac_to=${1##*/}
    hac_tmp=.$hac_to.hacluster hac_name=./$hac_to hac_ours=
    cd -P -- "$hac_dir" || return 1
    [ "${PWD%/}/" = "$hac_dir" ] || hac_linked "$hac_dir"
}

# hac_linked DIR: checks the path to the current directory, DIR. A symbolic link in it is accepted
# only if no other user could have created or replaced the link.
hac_linked() {
    hac_way='' hac_rest=${1#/} hac_link='' hac_others=''
    while [ -n "$hac_rest" ]; do
        hac_part=${hac_rest%%/*} hac_rest=${hac_rest#*/}
        [ -n "$hac_part" ] || continue
        hac_way=$hac_way/$hac_part
        # In a sticky directory such as /tmp, other users cannot replace this user's entries.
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

# hac_desk: prepares a temporary location in the directory that hac_enter entered. Sets hac_new to
# the temporary path, hac_name to the final path, and hac_shown to the absolute temporary path for
# other programs. If other users can write to the directory, it uses a private subdirectory, which
# they can neither modify nor move out of its parent.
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

# hac_tidy: returns to the entered directory, removes the temporary location and syncs the
# directory.
hac_tidy() {
    [ -z "$hac_ours" ] || cd -P .. || return 1
    if [ -e "./$hac_tmp" ] || [ -L "./$hac_tmp" ]; then rm -rf -- "./$hac_tmp"; fi
    sync .
}

# hac_folder PATH MODE [OWNER GROUP]: creates a directory if needed and sets its mode and owner.
# Missing parents are created too, owned by the current user.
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

# hac_own PATH MODE OWNER GROUP: sets a file's owner and mode through a private hard link, so that
# the file cannot be swapped in between.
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

# hac_link PATH TARGET: creates or replaces a symbolic link.
hac_link() (
    hac_enter "$1" || exit 1
    if [ -e "$hac_name" ] && [ ! -L "$hac_name" ]; then
        echo "$1 exists and is not a symbolic link: move or remove it first" >&2
        exit 1
    fi
    ln -sfnT -- "$2" "$hac_name" && sync .
)

# hac_erase PATH: removes PATH with its contents. A mounted file system may hold other data, so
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

# hac_rmdir PATH: removes an empty directory.
hac_rmdir() (
    hac_enter "${1%/}" && rmdir -- "$hac_name" && sync .
)

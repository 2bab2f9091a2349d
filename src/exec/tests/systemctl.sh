#!/bin/sh
# A systemctl stub for a fake host. A unit is active if ../units contains a file with its name.
units=${0%/*}/../units

# Prints whether a unit is active or inactive. Usage: state UNIT
state() {
    if [ -e "$units/$1" ]; then echo active; else echo inactive; fi
}

# Implements `systemctl show`. Usage: show -p PROPERTIES [--value] [--] UNIT...
show() {
    wanted=$2 value=
    shift 2
    for word; do
        case $word in
        --value) value=$wanted ;;
        --) ;;
        *) tell "$word" ;;
        esac
    done
}

# Prints the requested properties of one unit. Usage: tell UNIT
tell() {
    case $value in
    ActiveState) state "$1" ;;
    MainPID) if [ -e "$units/$1" ]; then echo 1; else echo 0; fi ;;
    *)
        printf '%s\n' "Id=$1" "Names=$1" LoadState=loaded "ActiveState=$(state "$1")" SubState=running \
            UnitFileState=enabled NeedDaemonReload=no ''
        ;;
    esac
}

case $1 in
show) shift && show "$@" ;;
start | restart) shift && for unit; do : >"$units/$unit"; done ;;
reload) ;;
stop) rm -f "$units/$2" ;;
disable) rm "$units/$3" ;;
cat) [ -e "$units/$2" ] ;;
is-active) state "$3" | grep -qx active ;;
--quiet | daemon-reload) ;;
*) exit 1 ;;
esac

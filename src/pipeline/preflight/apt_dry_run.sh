# shellcheck shell=sh
# PACKAGE...: prints the packages that are on hold, and simulates the installation. A package that
# apt does not know yet is skipped, because a later step updates the lists or adds its repository.
known=$(apt-cache policy "$@" 2>/dev/null | awk '/^[^ ]/ { name = $1; sub(/:$/, "", name) } $1 == "Candidate:" && $2 != "(none)" { printf "%s ", name }')
for package; do
    case " $known" in *" $package "*) ;; *) echo "unlisted $package" ;; esac
done
apt-mark showhold | sed 's/^/held /'
# shellcheck disable=SC2086
apt-get -s -q -y --no-install-recommends install $known 2>&1
:

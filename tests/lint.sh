# The linters that tests/all and tests/changed run. This file is sourced after tests/prepare.sh.
# The functions that take paths check the whole repository if they get none.
# shellcheck shell=bash

# Python files that predate these checks and are not linted.
UNLINTED_PYTHON='^(node/hacluster_node/patroni/(adopt|found|running|witness)|tests/bench/work/many|tests/lab/drills/by_hand'
UNLINTED_PYTHON+='|tests/lab/(asker|busy|inserter|scan|slow|watch|zone)|tests/playbooks/(cloudflare|pihole|schemas|traefik)'
UNLINTED_PYTHON+='|tests/lab/k3s/(__main__|authority|etcd|server|settings|snapshot))\.py$'

existing_files() {
    local file
    git ls-files -co --exclude-standard -- "$@" | while read -r file; do [[ ! -f $file ]] || say "$file"; done
}

# Skips Jinja templates, which are not valid shell scripts until they are rendered.
shell_files() {
    # shellcheck disable=SC2016 # the program is awk's
    existing_files "$@" | grep -v '\.j2$' | LC_ALL=C xargs -r awk '
        FILENAME ~ /\.sh$/ || /^#!.*[\/ ](ba|da)?sh/ { print FILENAME }
        { nextfile }' || true
}

python_files() { existing_files "$@" | grep '\.py$' | grep -Ev "$UNLINTED_PYTHON" || true; }

lint_shell() { shell_files "$@" | xargs -r -n 20 -P "$(nproc)" shellcheck -x -P SCRIPTDIR; }

lint_python() {
    local python options=(--no-cache --config .ci/ruff.toml)
    python=$(tests/python) &&
        python_files "$@" | xargs -r "$python" -m ruff check "${options[@]}" &&
        python_files "$@" | xargs -r "$python" -m ruff format --check "${options[@]}"
}

# Only the Python that runs on hosts needs type annotations. The oldest version there is that of Debian 12.
check_python_types() {
    local python
    python=$(tests/python) && python_files | grep -v '^tests/' | xargs "$python" -m mypy --strict --python-version 3.11 --cache-dir target/mypy
}

lint_workflows() {
    prebuilt_tool actionlint 1.7.12 1fff5ee0d83045ef90104ca83f52b4c44feb4ab2036fc7903fe9733f50721209 &&
        actionlint .github/workflows/*.yml docs/examples/gitops/workflow.yml
}

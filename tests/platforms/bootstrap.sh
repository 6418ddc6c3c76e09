# shellcheck shell=bash
# Shared by the scripts of this folder.

# bootstrap FOLDER SUITE PACKAGES OPTION...: creates a Debian tree from the archive that this system uses. An existing tree is kept
# if it was made with the same arguments.
bootstrap() {
    local folder=$1 suite=$2 packages=$3 archive
    [ "$(cat "$folder.arguments" 2>/dev/null)" != "${*:2}" ] || return 0
    command -v mmdebstrap >/dev/null || { echo "mmdebstrap is not installed" >&2; return 1; }
    # shellcheck disable=SC2016 # apt expands it
    archive=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' 'Component: main' | sed -n 1p)
    [ -n "$archive" ] || { echo "apt knows no archive of Debian: run apt-get update first" >&2; return 1; }
    rm -rf --one-file-system "$folder" "$folder.arguments"
    mkdir -p "$(dirname "$folder")"
    mmdebstrap --include="$packages" "${@:4}" "$suite" "$folder" "$archive"
    echo "${*:2}" >"$folder.arguments"
}

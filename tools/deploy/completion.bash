# Completion of Cairn's programs in bash. Directives come from the server itself.

_cairn_server() {
    local word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]}
    case $word in
    -*) # a row of the list is: | `name` | ...
        # shellcheck disable=SC2016
        mapfile -t COMPREPLY < <(compgen -W "--help --version --help-options --check-config --config $(
            "${COMP_WORDS[0]}" --help-options 2>/dev/null | sed -n 's/^| `\([a-z0-9-]*\)`.*/--\1/p')" -- "$word") ;;
    *)
        case $before in
        --config) mapfile -t COMPREPLY < <(compgen -f -X '!*.toml' -- "$word"; compgen -d -- "$word") ;;
        *) mapfile -t COMPREPLY < <(compgen -f -- "$word") ;;
        esac ;;
    esac
}

_cairn_check() {
    local word=${COMP_WORDS[COMP_CWORD]}
    if [ "$COMP_CWORD" -eq 1 ]; then mapfile -t COMPREPLY < <(compgen -W "log store control" -- "$word")
    elif [ "${COMP_WORDS[COMP_CWORD - 1]}" = --forget ]; then
        mapfile -t COMPREPLY < <(compgen -W "unapplied syncset slot-ledger" -- "$word")
    elif [[ $word != -* ]]; then mapfile -t COMPREPLY < <(compgen -d -- "$word")
    elif [ "${COMP_WORDS[1]}" = store ]; then mapfile -t COMPREPLY < <(compgen -W "--slots" -- "$word")
    elif [ "${COMP_WORDS[1]}" = control ]; then mapfile -t COMPREPLY < <(compgen -W "--forget --downgrade" -- "$word")
    else mapfile -t COMPREPLY < <(compgen -W "--stats --print --from --limit --fix" -- "$word")
    fi
}

_cairn_cluster() {
    local word=${COMP_WORDS[COMP_CWORD]}
    local choices=
    case $COMP_CWORD,${COMP_WORDS[1]},${COMP_WORDS[COMP_CWORD - 1]},$word in
    *,*,*,-*) choices="--from --to --slots --range --weight --by --simulate --timeout --copies --shards --replica-of --force --command
        --start-over --json --accept --backup-age --certificate-days --disk-free --file --no-save --help --version --user --pass --password
        --password-file --askpass --no-auth-warning --tls --cacert --cacertdir --cert --key --sni --tls-ciphers --tls-ciphersuites
        --insecure --region --yes --standby-lag --ignore-active --clients" ;;
    1,*) choices="create add remove replace restart switchover promote rehearse check config acl secret tls status move
        rebalance cancel verify" ;;
    *,--by,*) choices="slots bytes" ;;
    *,--*) ;; # bash offers file names
    *,config,*) choices="get set" ;;
    *,rehearse,*) choices="begin end" ;;
    *,acl,*) choices="list setuser deluser copy" ;;
    *,secret,*) choices="generate set off" ;;
    *,tls,*) choices="on off" ;;
    esac
    mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$word")
}

_cairn_snapshot() {
    local word=${COMP_WORDS[COMP_CWORD]}
    if [ "$COMP_CWORD" -eq 1 ]; then
        mapfile -t COMPREPLY < <(compgen -W "backup list log show verify prune restore push pull export import inspect" -- "$word")
    elif [[ $word == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$("${COMP_WORDS[0]}" "${COMP_WORDS[1]}" --help 2>/dev/null |
            grep -o -- '--[a-z-]*' | sort -u)" -- "$word")
    else
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
    fi
}

complete -o filenames -F _cairn_server cairn-server
complete -o filenames -F _cairn_check cairn-check
complete -o filenames -F _cairn_snapshot cairn-snapshot
complete -o default -F _cairn_cluster cairn-cluster

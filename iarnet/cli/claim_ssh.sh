# Prepares a claim's container for `sshd -i` (decision 0322). It needs only a POSIX shell.
#
# Arguments: the public keys to accept.
# Output: the user's name, the host's public key and the path of a script that serves one connection, one per line.
set -eu

fail() {
    echo "$1" >&2
    exit 1
}

has() {
    command -v "$1" >/dev/null 2>&1
}

find_program() {
    for path in "$@"; do
        if [ -x "$path" ]; then echo "$path" && return; fi
    done
    return 1
}

find_server() {
    sshd=$(find_program /usr/sbin/sshd /usr/bin/sshd /usr/local/sbin/sshd "$(command -v sshd)") &&
        sftp=$(find_program /usr/lib/openssh/sftp-server /usr/libexec/openssh/sftp-server /usr/lib/ssh/sftp-server \
            /usr/libexec/ssh/sftp-server /usr/libexec/sftp-server /usr/local/libexec/sftp-server) &&
        has ssh-keygen
}

install_server() {
    case $1 in
    apt-get)
        apt-get update || true # the lists of the image may do, and one broken source must not prevent it
        DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends openssh-server
        ;;
    apk) apk add --no-cache openssh-server openssh-sftp-server ;;
    *) "$1" install -y openssh-server ;;
    esac
}

uid=$(id -u)
user=$(id -un 2>/dev/null) || fail "The container's user $uid is not in /etc/passwd, which sshd requires."
case $(awk -F: -v uid="$uid" '$3 == uid { print $7; exit }' /etc/passwd 2>/dev/null) in
*/nologin | */false) fail "The container's user $user has no login shell, which sshd requires." ;;
esac

# In memory, because the environment may contain secrets.
run=/dev/shm/.iarnet-ssh-$uid
umask 077
mkdir -p "$run"
# An editor opens several connections at once.
exec 9>"$run/lock"
if has flock; then flock 9; fi

if ! find_server; then
    [ "$uid" = 0 ] || fail "The image has no OpenSSH server, and its user $user cannot install one."
    for manager in apt-get apk dnf microdnf yum ""; do
        if has "$manager"; then break; fi
    done
    [ -n "$manager" ] || fail "The image has no OpenSSH server, and no package manager that could install one."
    echo "Installing the OpenSSH server with $manager..." >&2
    if ! (umask 022 && install_server "$manager") </dev/null >"$run/install.log" 2>&1 9>&- || ! find_server; then
        tail -n 5 "$run/install.log" >&2
        fail "The image has no OpenSSH server, and $manager could not install one."
    fi
fi

if [ "$uid" = 0 ]; then
    (umask 022 && mkdir -p /run/sshd /var/empty)
    # sshd refuses a locked account even with a key. `*` matches no password either.
    if grep -q '^root:!' /etc/shadow 2>/dev/null; then sed -i 's/^root:![^:]*:/root:*:/' /etc/shadow; fi
fi

key=$HOME/.iarnet/ssh_host_ed25519_key
if [ ! -s "$key" ]; then
    mkdir -p "${key%/*}" || fail "The home directory $HOME is not writable."
    rm -f "$key" "$key.pub"
    ssh-keygen -q -t ed25519 -N '' -C '' -f "$key" </dev/null >&2
fi

# Each file is replaced at once, because another connection may be reading it.
write() {
    cat >"$run/$1.new" && mv -f "$run/$1.new" "$run/$1"
}

# A cluster makes the files of a volume readable by its group, and sshd refuses such a key.
write host_key <"$key"
touch "$run/authorized_keys"
printf '%s\n' "$@" | sort -u - "$run/authorized_keys" | write authorized_keys

# sshd clears the environment, and a login shell would replace the image's PATH.
{
    (unset TERM PWD OLDPWD SHLVL && export -p)
    cat <<'END'
if ! [ -x "${SHELL-}" ] || [ "$SHELL" = /bin/sh ]; then SHELL=$(command -v bash || echo /bin/sh); fi
export SHELL
cd
if [ -n "${SSH_ORIGINAL_COMMAND-}" ]; then exec "$SHELL" -c "$SSH_ORIGINAL_COMMAND"; fi
exec "$SHELL"
END
} | write session

write sshd_config <<END
HostKey $run/host_key
AuthorizedKeysFile $run/authorized_keys
AuthenticationMethods publickey
StrictModes no
LogLevel FATAL
Subsystem sftp $sftp
ForceCommand exec /bin/sh $run/session
END
echo "exec $sshd -i -e -f $run/sshd_config" | write serve

"$sshd" -t -f "$run/sshd_config" >&2 || fail "The image's sshd does not start."
echo "$user"
ssh-keygen -y -f "$run/host_key"
echo "$run/serve"

# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=bash
# Sourced by the scripts that create images from Debian's packages. They need apt
# and Go, but not Docker. They need root only if apt's package lists were never
# fetched on this machine. Each run asks apt which packages are current.
# shellcheck source=scripts/image.sh
. "$(dirname "$0")/image.sh"

export LC_ALL=C # the output of apt is parsed

# cache keeps the archives of the packages uncompressed, named by their checksums.
cache=$(cd "$(dirname "$0")/.." && pwd)/bin/packages

# On systems that keep no cache of the package lists, each call would parse them again.
apt-cache() { command apt-cache -o Dir::Cache::pkgcache="$cache/lists.bin" "$@"; }
apt-get() { command apt-get -o Dir::Cache::pkgcache="$cache/lists.bin" "$@"; }

# open_cache NAME: locks the cache until the script ends, and fetches the package lists if they
# lack the package.
open_cache() {
	mkdir -p "$cache"
	exec 9<"$cache"
	flock 9
	apt-cache show "$1" >/dev/null 2>&1 || apt-get -qq update >&2
}

# libraries NAME [PATTERN]: prints the libraries that the package depends on, recursively,
# without those that match the pattern.
libraries() {
	apt-cache depends --important --recurse "$1" | awk -v start="$1" -v except="${2:-^$}" '
		/^[^ ]/ { package = $1 }
		$1 == "Depends:" && $2 ~ /^(lib|zlib)/ && $2 !~ except { needs[package] = needs[package] " " $2 }
		function visit(p,   list, n, i) {
			n = split(needs[p], list, " ")
			for (i = 1; i <= n; i++)
				if (!(list[i] in seen)) {
					seen[list[i]]
					print list[i]
					visit(list[i])
				}
		}
		END { visit(start) }'
}

# unpack ROOT NAME...: unpacks packages into a root whose /bin, /lib etc. are links into /usr, as in
# current Debian releases. It omits what matches a pattern of unneeded.
unpack() {
	local root=$1 files file sum missing=()
	shift
	files=$(cd "$work" && apt-get -qq download --print-uris "$@")
	while read -r _ file _ sum; do
		[ -e "$cache/$file-${sum#*:}.tar" ] || missing+=("${file%%_*}")
	done <<<"$files"
	# Run as root, apt would download as another user, which cannot write here.
	[ ${#missing[@]} = 0 ] || (cd "$work" && apt-get -qq -o APT::Sandbox::User=root download "${missing[@]}" >&2)
	while read -r _ file _ sum; do
		local archive=$cache/$file-${sum#*:}.tar
		if [ ! -e "$archive" ]; then
			dpkg-deb --fsys-tarfile "$work/$file" >"$cache/part"
			mv "$cache/part" "$archive"
		fi
		tar -x -C "$root" --keep-directory-symlink --no-same-owner -p --anchored --no-wildcards-match-slash \
			"${unneeded[@]/#/--exclude=./}" <"$archive"
	done <<<"$files"
}

# unneeded matches documentation, locales and other files not needed in a container.
unneeded=(usr/share/{doc,man,info,locale,lintian,bug,i18n} 'usr/lib/*/'{gconv,audit} {usr/,}lib/systemd)

# base ROOT: creates the directories, users and groups that programs expect.
base() {
	local root=$1 dir
	mkdir -p "$root"/{usr/{bin,sbin,lib,lib64},etc,dev,proc,sys,run,root,home,srv/www,tmp,var/{lib,log,cache,tmp}}
	for dir in bin sbin lib lib64; do
		ln -sfn usr/$dir "$root/$dir"
	done
	ln -sfn /run "$root/var/run"
	chmod 1777 "$root/tmp" "$root/var/tmp"
	chmod 700 "$root/root"
	cat >"$root/etc/passwd" <<-'END'
		root:x:0:0:root:/root:/bin/sh
		www-data:x:33:33:www-data:/srv/www:/usr/sbin/nologin
		web:x:1000:1000:web:/tmp:/bin/sh
		nobody:x:65534:65534:nobody:/nonexistent:/usr/sbin/nologin
	END
	cat >"$root/etc/group" <<-'END'
		root:x:0:
		www-data:x:33:
		web:x:1000:
		nogroup:x:65534:
	END
	echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
}

# add_busybox ROOT: installs a static busybox, with links for those of its
# commands that the root does not have. Uses the machine's busybox if it is static.
add_busybox() {
	local root=$1 own applet
	own=$(type -P busybox || true)
	if [ -n "$own" ] && ! grep -q 'ld-linux\|ld-musl' "$own"; then
		install -m 755 "$own" "$root/usr/bin/busybox"
	else
		open_cache busybox-static
		unpack "$root" busybox-static
	fi
	for applet in $("$root/usr/bin/busybox" --list); do
		[ -e "$root/usr/bin/$applet" ] || [ -e "$root/usr/sbin/$applet" ] || ln -s busybox "$root/usr/bin/$applet"
	done
}

# add_postgres ROOT: adds PostgreSQL and its user, and sets programs to the directory of its programs.
add_postgres() {
	local root=$1 server version client
	server=$(apt-cache depends --important postgresql | awk '$1 == "Depends:" && !seen++ { print $2 }')
	version=${server#postgresql-}
	unneeded+=('usr/lib/postgresql/*/lib/'{bitcode,'llvmjit*'} usr/share/zoneinfo/{posix,right} 'usr/share/postgresql/*/man' etc/init.d)
	# LLVM only serves the compiler of queries, and is larger than everything else.
	client=postgresql-client-$version
	# shellcheck disable=SC2046 # several names
	unpack "$root" "$server" "$client" tzdata $( (libraries "$server" ^libllvm; libraries "$client") | sort -u)
	programs=/usr/lib/postgresql/$version/bin
	echo 'postgres:x:999:999:postgres:/var/lib/postgresql:/bin/sh' >>"$root/etc/passwd"
	echo 'postgres:x:999:' >>"$root/etc/group"
}

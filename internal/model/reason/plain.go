// SPDX-License-Identifier: BSD-2-Clause

package reason

import (
	"regexp"
	"sync"
)

type rewording struct {
	*regexp.Regexp
	plain string // a template for Expand
}

var rewordings = sync.OnceValue(func() []rewording {
	as := func(pattern, plain string) rewording { return rewording{regexp.MustCompile(pattern), plain} }
	return []rewording{
		as(`(^|: )(services|networks|volumes|secrets|configs) additional properties '([^']+)'.* not allowed`, `$1"$3" cannot be a name in $2: use only letters, digits, dots, dashes and underscores`),
		as(`(^|: ) ?additional properties '([^']+)'.* not allowed`, "$1$2 is no key of Compose"),
		as(` additional properties '([^']+)'.* not allowed`, ".$1 is no key of Compose"),
		as(`(^|: )(?:\(root\) )?Additional property `, "$1"),
		as(` Additional property `, "."),
		as(` false schema$`, " is no key of Compose"),
		as(`must be a array`, "must be a list"),
		as(`must be a boolean, null, number or string`, "must be a single value"),
		as(`must be a mapping or null`, "must be a mapping"),
		as(`'(\w+)\[([^\]]+)\]([^' ]*)' `, "$1.$2$3: "),
		as(`error while interpolating `, ""),
		as(`failed to cast to expected type: strconv\.\w+: parsing (".*"): invalid syntax`, "$1 is not a number"),
		as(`failed to cast to expected type: `, ""),
		as(`(\.pull_policy '.*') does not match pattern .*`, "$1 is no known policy: write always, missing, never or build"),
		as(`((?:environment|labels|args)\.?\[\d+\]): unexpected type map.*`, "$1 has keys: write it as '- NAME=value', or as 'NAME: value' without the dash"),
		as(`services\.\S+: can't set container_name and (\S+) as .*`, "services.$1.container_name names one container, but the service has several replicas"),
		as(`(env file .+ not found): stat .*`, "$1"),
		as(`^empty compose file`, "the Compose file is empty"),
		as(`top-level object must be a mapping`, "this is not a Compose file, because it does not begin with a key"),
		as(`: invalid compose project$`, ""),
	}
})

// plain returns one line of a message about a Compose file without the jargon of the libraries.
func plain(message string) string {
	for _, r := range rewordings() {
		message = r.ReplaceAllString(message, r.plain)
	}
	return message
}

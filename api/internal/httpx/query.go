// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/registry"
	timetypes "github.com/docker/docker/api/types/time"

	"satld/internal/model/credentials"
	"satld/internal/util/fault"
)

// QueryBool parses a flag as Docker does: absent, empty, 0, no, false and none are
// false, everything else is true.
func QueryBool(r *http.Request, name string) bool {
	switch strings.ToLower(strings.TrimSpace(r.URL.Query().Get(name))) {
	case "", "0", "no", "false", "none":
		return false
	}
	return true
}

// QueryBoolDefault is like QueryBool, with a default for an absent flag.
func QueryBoolDefault(r *http.Request, name string, def bool) bool {
	if !r.URL.Query().Has(name) {
		return def
	}
	return QueryBool(r, name)
}

// QueryStrictBool parses a flag and refuses invalid values, as Docker does for some
// parameters.
func QueryStrictBool(r *http.Request, name string) (bool, error) {
	v := r.URL.Query().Get(name)
	if v == "" {
		return false, nil
	}
	b, err := strconv.ParseBool(v)
	if err != nil {
		return false, fault.Invalid("invalid value for %s: %s", name, v)
	}
	return b, nil
}

// QueryInt parses an integer; def is the default.
func QueryInt(r *http.Request, name string, def int64) (int64, error) {
	v := r.URL.Query().Get(name)
	if v == "" {
		return def, nil
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		return 0, fault.Invalid("invalid value for %s: %s: must be an integer", name, v)
	}
	return n, nil
}

// QueryVersion parses the required version of an update; what names the object in
// errors.
func QueryVersion(r *http.Request, what string) (uint64, error) {
	v := r.URL.Query().Get("version")
	n, err := strconv.ParseUint(v, 10, 64)
	if err != nil {
		return 0, fault.Invalid("invalid %s version '%s': %v", what, v, err)
	}
	return n, nil
}

// QueryTime parses a time; see ParseTime. It returns the zero time if the parameter is
// absent or 0.
func QueryTime(r *http.Request, name string, now time.Time) (time.Time, error) {
	v := r.URL.Query().Get(name)
	if v == "" {
		return time.Time{}, nil
	}
	t, err := ParseTime(v, now)
	if err != nil {
		return time.Time{}, fault.Invalid("invalid value for %s: %s: %v", name, v, err)
	}
	if t.Equal(time.Unix(0, 0)) {
		return time.Time{}, nil
	}
	return t, nil
}

// ParseTime parses a time as Docker's clients send it: seconds with a fraction, RFC
// 3339, or a duration before now.
func ParseTime(v string, now time.Time) (time.Time, error) {
	ts, err := timetypes.GetTimestamp(v, now)
	if err != nil {
		return time.Time{}, err
	}
	sec, nano, err := timetypes.ParseTimestamps(ts, 0)
	if err != nil {
		return time.Time{}, err
	}
	return time.Unix(sec, nano), nil
}

// ParseFilters parses the filters parameter in both of Docker's forms,
// {"name":{"x":true}} and {"name":["x"]}. Unknown filters are refused, never
// ignored.
func ParseFilters(r *http.Request, accepted ...string) (filters.Args, error) {
	args, err := filters.FromJSON(r.URL.Query().Get("filters"))
	if err != nil {
		return args, fault.Invalid("invalid filter: %s", r.URL.Query().Get("filters"))
	}
	for _, name := range args.Keys() {
		if !slices.Contains(accepted, name) {
			return args, fault.Invalid("invalid filter '%s'", name)
		}
	}
	return args, nil
}

// PruneFilters parses the filters of a prune. Only objects created before until are
// pruned; the zero time means all.
func PruneFilters(r *http.Request, accepted ...string) (filters.Args, time.Time, error) {
	args, err := ParseFilters(r, accepted...)
	if err != nil {
		return args, time.Time{}, err
	}
	values := args.Get("until")
	switch len(values) {
	case 0:
		return args, time.Time{}, nil
	case 1:
		until, err := ParseTime(values[0], time.Now())
		if err != nil {
			return args, time.Time{}, fault.Invalid("invalid filter 'until=%s': %v", values[0], err)
		}
		return args, until, nil
	}
	return args, time.Time{}, fault.Invalid("more than one until filter specified")
}

// MatchesPrune reports whether labels match the label filter and do not match the
// label! filter.
func MatchesPrune(args filters.Args, labels map[string]string) bool {
	return args.MatchKVList("label", labels) && !(args.Contains("label!") && args.MatchKVList("label!", labels))
}

// RequestAuth returns the registry credentials of a request. Unreadable ones are
// ignored, as in Docker, because many clients send an empty header.
func RequestAuth(r *http.Request) credentials.Registry {
	a, err := registry.DecodeAuthConfig(r.Header.Get(registry.AuthHeader))
	if err != nil || a == nil {
		return credentials.Registry{}
	}
	return credentials.FromDocker(*a)
}

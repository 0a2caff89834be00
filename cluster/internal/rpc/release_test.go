// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestReleaseOfAManager(t *testing.T) {
	type answer struct {
		code codes.Code
		body string
	}
	unknown := answer{code: codes.Unimplemented}
	for name, c := range map[string]struct {
		release, changes answer
		tooOld           bool
	}{
		"this release":          {release: answer{body: `"0.8.0"`}},
		"stopped":               {release: answer{code: codes.Unavailable}},
		"0.7.0":                 {release: unknown, changes: answer{body: `{"Next":{"Seq":3},"Whole":true,"Index":41}`}},
		"0.7.0 without a store": {release: unknown, changes: answer{code: codes.FailedPrecondition}},
		"stops meanwhile":       {release: unknown, changes: answer{code: codes.Unavailable}},
		"0.3.0 to 0.6.0":        {release: unknown, changes: answer{body: `{"Next":{"Seq":3},"Whole":true}`}, tooOld: true},
		"0.1.0 and 0.2.0":       {release: unknown, changes: unknown, tooOld: true},
	} {
		got := answersAsTooOld(func(name string, _, out any) error {
			a := map[string]answer{CallGetRelease: c.release, CallGetChanges: c.changes}[name]
			if a.code != codes.OK {
				return status.Error(a.code, name)
			}
			return decodeAnswer([]byte(a.body), out)
		})
		if got != c.tooOld {
			t.Errorf("%s: too old is %t", name, got)
		}
	}
}

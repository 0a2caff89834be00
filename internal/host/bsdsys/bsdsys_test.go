// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"testing"
)

type withJails struct {
	Kernel
	jails []Jail
}

func (k withJails) Jails(context.Context) ([]Jail, error) { return k.jails, nil }

func TestFindJail(t *testing.T) {
	k := withJails{jails: []Jail{{ID: 1, Name: "web"}, {ID: 7, Name: "a-2", Dying: true}, {ID: 9, Name: "a-2"}, {ID: 11, Name: "a-2", Dying: true}}}
	if j, ok, err := FindJail(t.Context(), k, "a-2"); !ok || j.ID != 9 {
		t.Errorf("a live jail does not take precedence: %+v, %v", j, err)
	}
	if j, ok, err := FindJail(t.Context(), k, "a"); ok || err != nil {
		t.Errorf("part of a name finds %+v, %v", j, err)
	}
}

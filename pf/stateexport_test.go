// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"math/bits"
	"os"
	"slices"
	"testing"
)

// The two files have the same states of FreeBSD 14.2, from DIOCGETSTATESV2 and from `pfctl -ss -vv`.
func TestKernelListsStatesAsPfctlDoes(t *testing.T) {
	raw, err := os.ReadFile("testdata/exported-states.bin")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("testdata/exported-states.txt")
	if err != nil {
		t.Fatal(err)
	}
	got, err := decodeStates(raw)
	printed := parseStates(string(text))
	if err != nil || len(got) != len(printed) {
		t.Fatalf("%d states, %v; want %d", len(got), err, len(printed))
	}
	for _, want := range printed {
		if want.next = bits.ReverseBytes32(want.next); !want.in { // see resets
			want.next = 0
		}
		if !slices.Contains(got, want) {
			t.Errorf("%+v is missing", want)
		}
	}
	if _, err := decodeStates(raw[:len(raw)-8]); err == nil {
		t.Error("another size was accepted")
	}
	raw[0]++
	if _, err := decodeStates(raw); err == nil {
		t.Error("another version was accepted")
	}
}

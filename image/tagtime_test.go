// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"testing"
	"time"
)

func TestIndexKeepsTheTimesOfTags(t *testing.T) {
	const kept, moved, removed = "docker.io/library/app:1", "docker.io/library/app:latest", "docker.io/library/app:old"
	first, second := time.Unix(1, 0), time.Unix(2, 0)
	tags := []string{kept, moved, removed}
	x := newIndex().add(testID('a'), tags, nil).stamp(tags, first).unname(removed).stamp([]string{moved}, second)
	data, err := x.encode()
	if err != nil {
		t.Fatal(err)
	}
	if x, err = decodeIndex(data); err != nil {
		t.Fatal(err)
	}
	if len(x.Tagged) != 2 || !x.Tagged[kept].Equal(first) || !x.Tagged[moved].Equal(second) {
		t.Errorf("got %v", x.Tagged)
	}
}

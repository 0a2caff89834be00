// SPDX-License-Identifier: BSD-2-Clause

package sequence

import (
	"slices"
	"strings"
)

// Shorten returns a sequence for which fails still holds, without the services, steps and settings
// that the failure does not need. The last step, which shows the failure, stays. Each cut is tried
// once, because a try takes many seconds.
func Shorten(s Sequence, fails func(Sequence) bool) Sequence {
	s = s.WithoutFacts()
	last := s[len(s)-1].String()
	try := func(shorter Sequence) {
		if shorter.check() == nil && shorter[len(shorter)-1].String() == last && fails(shorter.WithoutFacts()) {
			s = shorter
		}
	}
	for _, step := range slices.Backward(s) {
		if step.Verb == Define {
			try(s.withoutService(step.Args[0]))
		}
	}
	for i := len(s) - 2; i >= 0; i-- {
		if s[i].Verb != Define {
			try(slices.Delete(s.WithoutFacts(), i, i+1))
		}
	}
	// Clients come first, since their conditions need the probes of earlier services.
	for i, step := range slices.Backward(s) {
		for word := len(step.Args) - 1; step.Verb == Define && word > 0; word-- {
			shorter := s.WithoutFacts()
			shorter[i].Args = slices.Delete(shorter[i].Args, word, word+1)
			try(shorter)
		}
	}
	return s
}

// withoutService returns a copy without the steps that name a service, and the dependencies on it.
func (s Sequence) withoutService(name string) Sequence {
	rest := slices.DeleteFunc(s.WithoutFacts(), func(step Step) bool { return slices.Contains(step.Args, name) })
	for i := range rest {
		rest[i].Args = slices.DeleteFunc(rest[i].Args, func(word string) bool { return strings.HasSuffix(word, "="+name) })
	}
	return rest
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import "path"

// A step is one `go test` command.
type step struct {
	name     string
	flags    string
	env      string // of the tests
	priority priority
	suffix   string   // is added to the names of packages that run twice in a tier
	whole    []string // packages to run completely, instead of the tests that stepOf assigns
}

// priority is normal if it is zero.
type priority int

const (
	// lowBuild gives the compiler and the linker the time that the tests leave.
	lowBuild priority = iota + 1
	// low is only for tests in virtual time: others would starve.
	low
)

// frugal saves CPU time where dozens of daemons and clients share the processors.
const frugal = "GOMAXPROCS=1 GOGC=400"

// With the harness, -parallel counts the tests of all packages. With -p 3, the last tests of one leave no slot empty.
var (
	units       = &step{name: "units", flags: "-p 3", priority: lowBuild}
	core        = &step{name: "core", flags: "-p 3 -parallel 2", env: frugal}
	coreAlone   = &step{name: "core-alone", suffix: "+alone"}
	coreFreeBSD = &step{name: "core-freebsd", env: frugal}

	slowUnits   = &step{name: "slow-units", flags: "-p 3", priority: lowBuild}
	simulations = &step{name: "simulations", priority: low}
	fakeJails   = &step{name: "fake-jails", flags: "-tags fakefreebsd", suffix: "+fakefreebsd", whole: []string{"./jail"}}
	freeBSD     = &step{name: "freebsd", env: frugal}
	alone       = &step{name: "alone", suffix: "+alone"}
	daemons     = &step{name: "daemons", flags: "-p 3", env: frugal}
	moreDaemons = &step{name: "more-daemons", flags: "-p 3 -parallel 2", env: frugal}
)

// A lane runs its steps one after another. The lanes of a tier run at the same time.
type lane []*step

// Two lanes of normal priority keep two processors busy. With more, tasks lack the time to answer their probes.
var (
	shortTier = []lane{
		{units},
		{coreAlone, coreFreeBSD, core},
	}
	longTier = []lane{
		{slowUnits, fakeJails, daemons},
		{freeBSD, alone, moreDaemons},
		{simulations},
	}
)

// stepOf returns the one step that runs a test.
func stepOf(t test) *step {
	endToEnd := path.Dir(t.pkg) == "test/e2e"
	switch {
	case endToEnd && t.core:
		return coreStepOf(t)
	case endToEnd:
		return longStepOf(t)
	case t.pkg == "test/internal/sim", t.pkg == "orchestrator" && t.slow:
		return simulations
	case t.pkg == "test/clients", t.pkg == "test/compat", t.slow:
		return slowUnits
	default:
		return units
	}
}

func coreStepOf(t test) *step {
	switch {
	case t.pkg == "test/e2e/freebsd":
		return coreFreeBSD
	case t.alone:
		return coreAlone
	default:
		return core
	}
}

func longStepOf(t test) *step {
	switch {
	case t.pkg == "test/e2e/freebsd":
		return freeBSD
	case t.alone:
		return alone
	case t.pkg == "test/e2e/guides", t.pkg == "test/e2e/volumes":
		return moreDaemons // so that both lanes take about equally long
	default:
		return daemons
	}
}

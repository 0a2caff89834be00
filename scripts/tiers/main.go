// SPDX-License-Identifier: BSD-2-Clause

// Command tiers runs a tier of the tests, and prints the output of `go test -json` as it arrives.
// scripts/test calls it in the top directory. docs/internals/testing.md describes the tiers.
//
//	tiers [-logs DIR]               runs the tests of make test
//	tiers [-logs DIR] -long         runs those of make test-long
//	tiers [-logs DIR] PACKAGE...    runs all tests of these packages
//	tiers -list                     prints the step, package and name of each test
//	tiers -list-freebsd             prints the tier, package and name of each test for a FreeBSD host
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"syscall"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("tiers: ")
	long := flag.Bool("long", false, "run the long tier")
	list := flag.Bool("list", false, "list the tests of both tiers")
	listFreeBSD := flag.Bool("list-freebsd", false, "list the tests of both tiers on FreeBSD")
	logs := flag.String("logs", os.TempDir(), "directory for the logs of failed tests")
	only := flag.String("exec", "", "as go test's -exec: run the given test binary with only the tests of this `step`")
	flag.Parse()

	var err error
	r := &runner{logs: *logs, out: os.Stdout}
	switch {
	case *only != "":
		err = execTests(*only, flag.Args())
	case *list:
		err = listTests()
	case *listFreeBSD:
		err = listFreeBSDTests(os.Stdout)
	case flag.NArg() > 0:
		err = r.runStep(&step{name: "packages", flags: "-p 1", whole: flag.Args()}, nil)
	case *long:
		err = r.runTier(longTier)
	default:
		err = r.runTier(shortTier)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func listTests() error {
	tests, err := allTests()
	for _, t := range tests {
		fmt.Println(stepOf(t).name, t.pkg, t.name)
	}
	return err
}

// execTests replaces this process with the test binary of the working directory's package. One -skip
// for the whole go command would not do, because tests of different packages can have the same name.
func execTests(stepName string, command []string) error {
	tests, err := testsOfWorkingDir()
	if err != nil {
		return err
	}
	command = append(command, "-test.skip="+skipPattern(stepName, tests))
	err = syscall.Exec(command[0], command, os.Environ()) //nolint:gosec // go test's own arguments
	return fmt.Errorf("run %s: %w", command[0], err)
}

// skipPattern matches the tests that belong to other steps.
func skipPattern(stepName string, tests []test) string {
	var others []string
	for _, t := range tests {
		if stepOf(t).name != stepName {
			others = append(others, t.name)
		}
	}
	return "^(" + strings.Join(others, "|") + ")$"
}

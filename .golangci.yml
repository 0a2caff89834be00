# SPDX-License-Identifier: BSD-2-Clause
version: "2"
linters:
  default: none
  enable: [errcheck, govet, ineffassign, misspell, revive, sloglint, staticcheck, unused]
  settings:
    errcheck:
      exclude-functions: # nothing can be done about these where the result is not checked
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - golang.org/x/sys/unix.Close
        - syscall.Close
        - syscall.Kill
        - syscall.RawSyscall # between fork and exec
        - syscall.RawSyscall6
        - golang.org/x/sys/unix.Kill
    gosec:
      excludes: # a container runtime does these by design
        - G104 # errcheck reports it
        - G115 # converts integers for system calls
        - G204 # runs commands
        - G301 # creates directories and files that containers read
        - G302
        - G306
        - G304 # opens files whose names are variables
    revive:
      rules:
        - name: exported
        - name: package-comments
    sloglint:
      no-mixed-args: true
      key-naming-case: snake
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1020, -ST1021, -ST1022, -QF*]
  exclusions:
    presets: [std-error-handling]
    rules:
      - linters: [errcheck] # tests check the outcome
        path: _test\.go$|^test/|^bench/|^scripts/
      - linters: [gosec] # tests trust their input
        path: _test\.go$|^test/|^bench/
      - linters: [staticcheck] # clients of older API versions still read these fields
        text: "SA1019: .*(github.com/docker/docker/api/types|profiles/seccomp.Syscall..Name)"
      - linters: [staticcheck] # docker/cli has no replacement yet
        text: "SA1019: .*github.com/docker/cli"
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0

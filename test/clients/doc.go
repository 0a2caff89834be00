// SPDX-License-Identifier: BSD-2-Clause

// Package clients runs Docker's clients against satld and, for comparison,
// against Docker's own daemon: builds and Compose with files in the style of public
// repositories, and the test suites of Docker's client libraries. Each engine
// has its own network, in which a registry serves substitutes for well-known
// images.
//
// Without flags only the Dockerfiles and the Compose files run, on satld. The images are
// compared with those that dockerd has built, see testdata/dockerfiles. If Docker Compose is
// missing, scripts/compose installs or builds it in bin/. If dockerd is installed, a stack
// moves from it to satld with `satl import`. `make clients` runs
// everything on both engines and prints a comparison. Each test of a client must pass
// on satld, with or without dockerd, unless known.txt lists it. A suite that cannot run fails.
// To run some of docker-py's tests, set RUN=TestDockerPy and PYTEST_ADDOPTS='-k NAME'.
//
// TestDifferential and TestRecordedSequences compare `satl compose` with Docker Compose; see
// docs/internals/testing.md.
package clients

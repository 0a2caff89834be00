// SPDX-License-Identifier: BSD-2-Clause

// Package report is the protocol between the differential test and the program in its containers.
// Each process keeps one TCP connection to the test, on which both sides send JSON.
package report

import "time"

// Port is where a service answers with its name and version.
const Port = "80"

// Prefix begins the lines that the program prints.
const Prefix = "witness"

// Process is what a process says about itself, whenever that changes. A time is zero until its event.
type Process struct {
	Service  string
	Version  string // of the image and the settings
	OneOff   bool
	Started  time.Time
	Ready    time.Time // its probe passes from then on
	Stopping time.Time
	Ended    time.Time
}

// Request is a message to a process. The first one only acknowledges its start.
type Request struct {
	Crash bool
	Mark  string   // is added to the data in each directory
	Names []string // are asked for their versions
}

// Answer is the reply to a Request.
type Answer struct {
	Volumes string            // the marks in each volume
	Files   string            // the marks outside of volumes
	Names   map[string]string // the replies of the names that answer
}

// Message is a message from a process. One field is set.
type Message struct {
	Process *Process
	Answer  *Answer
}

// SPDX-License-Identifier: BSD-2-Clause

package apiclient

import (
	"errors"
	"net"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestConnectError(t *testing.T) {
	dial := func(errno syscall.Errno) error {
		return &net.OpError{Op: "dial", Net: "unix", Err: os.NewSyscallError("connect", errno)}
	}
	for _, c := range []struct {
		err  error
		want string
	}{
		{dial(syscall.EACCES), "permission denied"},
		{dial(syscall.ENOENT), "Is it running?"},
		{dial(syscall.ECONNREFUSED), "Is it running?"},
		{errors.New("unexpected EOF"), "unexpected EOF"},
		{&url.Error{Op: "Post", URL: "http://api.moby.localhost/x", Err: errors.New("it broke")}, "the request to satld failed: it broke"},
		{&url.Error{Op: "Post", URL: "http://api.moby.localhost/x", Err: dial(syscall.ENOENT)}, "Is it running?"},
	} {
		if got := connectError("unix:///s", c.err).Error(); !strings.Contains(got, c.want) {
			t.Errorf("%v: got %q, want %q", c.err, got, c.want)
		}
	}
}

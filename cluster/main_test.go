// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

// Tests of several nodes mostly wait. So more of them run at a time than there
// are processors, unless -parallel is given. Only tests that limit a
// duration or look at all goroutines run alone.
func TestMain(m *testing.M) {
	flag.Parse()
	if f := flag.Lookup("test.parallel"); f.Value.String() == f.DefValue {
		if err := flag.Set("test.parallel", "8"); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	os.Exit(m.Run())
}

// SPDX-License-Identifier: BSD-2-Clause

// Package browser starts Chromium for tests and benchmarks of the dashboard.
package browser

import (
	"context"
	"os/exec"

	"github.com/chromedp/chromedp"
)

// Open returns the context of a tab in a headless Chromium, which reaches only 127.0.0.1. The error is an
// exec.ErrNotFound if Chromium is not installed.
func Open(ctx context.Context) (tab context.Context, stop func(), err error) {
	program, err := exec.LookPath("chromium")
	if err != nil {
		return nil, nil, err
	}
	ctx, stopBrowser := chromedp.NewExecAllocator(ctx, append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(program), chromedp.DisableGPU, chromedp.NoSandbox, // the sandbox refuses root
		chromedp.Flag("no-proxy-server", true), chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
	)...)
	tab, closeTab := chromedp.NewContext(ctx)
	return tab, func() { closeTab(); stopBrowser() }, nil
}

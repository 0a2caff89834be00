// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"time"

	"satld/test/e2e/internal/harness"
)

// overloadServer is the program of a service. Its tasks have testdata/overload at /site.
type overloadServer struct {
	args       []string               // the last ones of service create
	image      func() (string, error) // returns an archive to load; app:1 needs none
	dockerfile string                 // of builtImage
	// slowStart gives the default probe a start period, and a service without a probe start-first.
	// They would otherwise lose for the start, and not for the event.
	slowStart bool
}

const (
	builtImage  = "web:1"
	endlessJobs = "while :; do job 5; done"
)

var (
	gunicornShop = overloadServer{image: harness.SiteImage, args: []string{"caddy:2", "sh", "/site/shop.sh"}}
	busyGunicorn = overloadServer{
		image: harness.SiteImage, slowStart: true,
		args: []string{"caddy:2", "python3", "-m", "gunicorn", "--chdir=/site", "--workers=2", "--bind=:80", "busy:app"},
	}
)

func plainServer(flags ...string) overloadServer {
	return overloadServer{args: append([]string{"app:1", "/app"}, flags...)}
}

// modelServer returns a server with two workers, for which probes and requests wait in one queue.
func modelServer(flags ...string) overloadServer {
	return overloadServer{args: append([]string{"app:1", "/app", "-workers=2", "-workers-start=8s"}, flags...), slowStart: true}
}

// phpSite returns php-fpm behind an nginx that answers 504 after the timeout.
func phpSite(timeout time.Duration) overloadServer {
	return overloadServer{image: harness.PHPImage, args: []string{"php:fpm", "sh", "/site/php.sh", timeout.String()}}
}

// worker returns a program without a port. worker.sh describes the script.
func worker(script string) overloadServer {
	return overloadServer{args: []string{"app:1", "sh", "/site/worker.sh", script}}
}

// webImageWorker returns a worker whose image has the HEALTHCHECK of a web server.
func webImageWorker(script string) overloadServer {
	return overloadServer{
		dockerfile: "FROM app:1\nHEALTHCHECK CMD wget -qO /dev/null http://127.0.0.1/health\n",
		args:       []string{builtImage, "sh", "/site/worker.sh", script},
	}
}

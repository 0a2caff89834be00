// SPDX-License-Identifier: BSD-2-Clause

package apiclient

import "github.com/docker/cli/cli/command"

// SavedLogin returns a function that finds the user's encoded credentials for an image's registry.
func SavedLogin(docker command.Cli) func(image string) (string, error) {
	return func(image string) (string, error) {
		return command.RetrieveAuthTokenFromImage(docker.ConfigFile(), image)
	}
}

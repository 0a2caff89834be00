// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"os"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// init prints the commands and flags of the satl that this file is compiled into.
func init() {
	docker, err := command.NewDockerCli()
	if err != nil {
		panic(err)
	}
	root, _ := newRoot(docker)
	printCommand(root)
	os.Exit(0)
}

func printCommand(c *cobra.Command) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		value := ""
		if f.NoOptDefVal == "" {
			value = " VALUE"
		}
		fmt.Printf("%s --%s%s\n", c.CommandPath(), f.Name, value)
		if f.Shorthand != "" {
			fmt.Printf("%s -%s --%s%s\n", c.CommandPath(), f.Shorthand, f.Name, value)
		}
	})
	for _, sub := range c.Commands() {
		for _, name := range append(sub.Aliases, sub.Name()) {
			fmt.Println(c.CommandPath(), name)
		}
		printCommand(sub)
	}
}

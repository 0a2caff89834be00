// SPDX-License-Identifier: BSD-2-Clause

package monitor

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/statuspage"
	"satld/internal/util/textfile"
)

const notificationsPath = "/notifications"

// newNotify returns `satl notify`.
func newNotify(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use: "notify", Short: "Get a message when something breaks", Args: cli.NoArgs, RunE: command.ShowHelp(docker.Err()),
	}
	cmd.AddCommand(newNotifySet(docker), newNotifyHeartbeat(docker), newNotifyTest(docker), newNotifyShow(docker), newNotifyRemove(docker))
	cmd.AddCommand(newNotifyMute(docker), newNotifyUnmute(docker))
	return cmd
}

func newNotifySet(docker command.Cli) *cobra.Command {
	var hook satl.Webhook
	cmd := &cobra.Command{
		Use: "set [OPTIONS] [URL]", Short: "Set the webhook of the cluster", Args: cli.RequiresMaxArgs(1),
		Long: "Set the webhook of the cluster, in place of any earlier one.\n\n" +
			"It gets a message when a service or node is down or degraded, a rollout fails, a\n" +
			"service keeps crashing, a disk fills up or the leader is missing, and when that\n" +
			"has ended.",
	}
	receiver := receiverFlags(cmd, docker)
	cmd.Flags().StringVar((*string)(&hook.Type), "type", "", "Format of messages: json, slack or ntfy (default: slack for hooks.slack.com, ntfy for ntfy.sh, else json)")
	cmd.Flags().DurationVar(&hook.After, "after", time.Minute, "How long a problem must last")
	cmd.Flags().BoolVar(&hook.Logs, "logs", false, "Also send the last log lines of tasks and the output of probes")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if hook.After == 0 { // the API would take it for the default
			return errors.New("--after must be between 1s and 24h")
		}
		if hook.Receiver, err = receiver(args); err != nil {
			return err
		}
		return changeNotifications(cmd, docker, http.MethodPut, "/webhook", hook)
	}
	return cmd
}

func newNotifyHeartbeat(docker command.Cli) *cobra.Command {
	var beat satl.Heartbeat
	cmd := &cobra.Command{
		Use: "heartbeat [OPTIONS] [URL]", Short: "Set a URL that the cluster calls regularly", Args: cli.RequiresMaxArgs(1),
		Long: "Set a URL that the leader calls regularly, with GET.\n\n" +
			"A monitor such as Uptime Kuma then notices when the whole cluster is silent.",
	}
	receiver := receiverFlags(cmd, docker)
	cmd.Flags().DurationVar(&beat.Interval, "interval", time.Minute, "Longest time between calls")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if beat.Interval == 0 {
			return errors.New("--interval must be between 1s and 24h")
		}
		if beat.Receiver, err = receiver(args); err != nil {
			return err
		}
		return changeNotifications(cmd, docker, http.MethodPut, "/heartbeat", beat)
	}
	return cmd
}

// receiverFlags adds the flags that describe a receiver, and returns a function that reads it.
func receiverFlags(cmd *cobra.Command, docker command.Cli) func(args []string) (satl.Receiver, error) {
	urlFile := cmd.Flags().String("url-file", "", "Read the URL from the first line of this file, or of standard input (-)")
	caFile := cmd.Flags().String("ca-file", "", "Trust the PEM certificates in this file instead of the system's")
	return func(args []string) (r satl.Receiver, err error) {
		switch fromFile := cmd.Flags().Changed("url-file"); {
		case fromFile == (len(args) == 1):
			return r, errors.New("give either a URL or --url-file")
		case !fromFile:
			r.URL = args[0]
		default:
			if r.URL, err = readURL(docker, *urlFile); err != nil {
				return r, fmt.Errorf("--url-file: %w", err)
			}
		}
		if !cmd.Flags().Changed("ca-file") {
			return r, nil
		}
		pem, err := os.ReadFile(*caFile)
		if err == nil && len(pem) == 0 {
			err = errors.New("the file is empty")
		}
		if r.CA = string(pem); err != nil {
			return r, fmt.Errorf("--ca-file: %w", err)
		}
		return r, nil
	}
}

// readURL returns the first line of a file, or of standard input if the file is "-".
func readURL(docker command.Streams, file string) (string, error) {
	var in io.Reader = docker.In()
	if strings.Contains(file, "://") { // the error of os.Open would quote it
		return "", errors.New("want the name of a file, not a URL")
	} else if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", err
		}
		defer f.Close()
		in = f
	}
	head, err := textfile.ReadHead(in)
	if err != nil {
		return "", err
	}
	line, err := textfile.FirstLine(head)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	if line = strings.TrimSpace(line); line == "" {
		return "", errors.New("the first line is empty")
	}
	return line, nil
}

func newNotifyTest(docker command.Cli) *cobra.Command {
	return &cobra.Command{
		Use: "test", Short: "Send a test message, and call the heartbeat URL", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all satl.Deliveries
			if err := apiclient.Call(cmd.Context(), docker, http.MethodPost, notificationsPath+"/test", nil, &all); err != nil {
				return err
			}
			report := func(name string, d satl.Delivery) error {
				if d.Error != "" {
					return errors.New(name + ": " + d.Error)
				}
				if !d.At.IsZero() {
					output.PrintLine(docker.Out(), "%s: delivered", name)
				}
				return nil
			}
			return errors.Join(report("webhook", all.Webhook), report("heartbeat", all.Heartbeat))
		},
	}
}

func newNotifyShow(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{Use: "show [OPTIONS]", Short: "Show the webhook, the heartbeat, mutes and open alarms", Args: cli.NoArgs}
	format := output.FormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return showNotifications(cmd, docker, *format) }
	return cmd
}

func showNotifications(cmd *cobra.Command, docker command.Cli, format string) error {
	var n satl.Notifications
	if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, notificationsPath, nil, &n); err != nil {
		return err
	}
	if format != "" {
		return output.PrintFormatted(docker.Out(), format, n)
	}
	describe := func(r satl.Receiver, d satl.Delivery, details ...string) string {
		if r.CA != "" {
			details = append(details, "own CA")
		}
		if !d.At.IsZero() && d.Error == "" {
			details = append(details, "last delivered "+statuspage.Age(time.Since(d.At))+" ago")
		}
		return r.URL + " (" + strings.Join(details, ", ") + ")"
	}
	hook, beat := "none", "none"
	if w := n.Webhook; w != nil {
		logs := "without logs"
		if w.Logs {
			logs = "with logs"
		}
		hook = describe(w.Receiver, n.Deliveries.Webhook, string(w.Type), "after "+output.Brief(w.After), logs)
	}
	if h := n.Heartbeat; h != nil {
		beat = describe(h.Receiver, n.Deliveries.Heartbeat, "every "+output.Brief(h.Interval))
	}
	output.PrintLine(docker.Out(), "webhook:   %s\nheartbeat: %s", hook, beat)
	for _, m := range n.Mutes {
		output.PrintLine(docker.Out(), "muted:     %s, until %s", cmp.Or(m.Service, "everything"), m.Until.Local().Format(time.DateTime+" MST"))
	}
	for _, key := range n.Incidents {
		output.PrintLine(docker.Out(), "incident:  %s", key)
	}
	for _, problem := range n.Problems {
		output.PrintLine(docker.Out(), "PROBLEM    %s", problem)
	}
	return nil
}

func newNotifyRemove(docker command.Cli) *cobra.Command {
	return &cobra.Command{
		Use: "rm webhook|heartbeat...", Aliases: []string{"remove"}, Short: "Remove the webhook or the heartbeat",
		Args: cli.RequiresMinArgs(1), ValidArgs: []string{"webhook", "heartbeat"},
		RunE: func(cmd *cobra.Command, names []string) error {
			if cobra.OnlyValidArgs(cmd, names) != nil { // its error would quote a URL
				return errors.New("name what to remove: webhook, heartbeat or both")
			}
			return output.ForEachName(docker.Out(), names, func(name string) error {
				return apiclient.Call(cmd.Context(), docker, http.MethodDelete, notificationsPath+"/"+name, nil, nil)
			})
		},
	}
}

func newNotifyMute(docker command.Cli) *cobra.Command {
	return &cobra.Command{
		Use: "mute DURATION [SERVICE|STACK...]", Short: "Send no alarms during maintenance", Args: cli.RequiresMinArgs(1),
		Long: "Send no alarms about these services, or about anything, for a time such as 2h.\n\n" +
			"Incidents are still recorded, and what is still broken afterwards gets its alarm.",
		RunE: func(cmd *cobra.Command, args []string) error {
			span, ok := parseSpan(args[0])
			if !ok {
				return fmt.Errorf("%q is no duration: begin with one such as 30m, 2h or 1d", args[0])
			}
			return changeNotifications(cmd, docker, http.MethodPost, "/mutes", satl.MuteRequest{Services: args[1:], For: span})
		},
	}
}

func newNotifyUnmute(docker command.Cli) *cobra.Command {
	return &cobra.Command{
		Use: "unmute [SERVICE|STACK...]", Short: "End the mutes of these services, or all",
		RunE: func(cmd *cobra.Command, services []string) error {
			return changeNotifications(cmd, docker, http.MethodDelete, "/mutes?"+url.Values{"service": services}.Encode(), nil)
		},
	}
}

// changeNotifications sends a change, and shows the settings after it.
func changeNotifications(cmd *cobra.Command, docker command.Cli, method, path string, in any) error {
	if err := apiclient.Call(cmd.Context(), docker, method, notificationsPath+path, in, nil); err != nil {
		return err
	}
	return showNotifications(cmd, docker, "")
}

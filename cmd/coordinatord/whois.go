package main

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// whoisFlags identify a key.
type whoisFlags struct {
	group, topic string
	key, keyHex  string
	partition    int32
}

func (a *app) whoisCommand() *cobra.Command {
	var c clientFlags
	var w whoisFlags
	cmd := &cobra.Command{
		Use:   "whois --group G --topic T --key K",
		Short: "Show who owns a key, its progress and why it waits",
		Long: `Shows a key's slot, partition and lane, its owner and lease, the offset up to
which it is processed, and the reason if it is waiting.

Without --partition the daemon searches the topic's newest records for the key.
If none has it, the partition is the one that the Java client would choose.

In a group with --order-by header:NAME, --key is the value of that header.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			path, err := w.path(cmd.Flags().Changed("key"), cmd.Flags().Changed("key-hex"))
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			var k httpapi.Key
			if err := c.get(ctx, path, &k); err != nil {
				return err
			}
			if c.output == formatJSON {
				return a.printJSON(k)
			}
			return a.printKey(&k)
		}),
	}
	fs := cmd.Flags()
	for _, f := range []struct {
		to          *string
		name, usage string
	}{
		{&w.group, "group", "the group (required)"},
		{&w.topic, "topic", "the topic (required)"},
		{&w.key, "key", "the key, as text"},
		{&w.keyHex, "key-hex", "the key's bytes in hexadecimal, in place of --key"},
	} {
		fs.StringVar(f.to, f.name, "", f.usage)
		_ = fs.SetAnnotation(f.name, commandLineOnly, []string{"yes"})
	}
	fs.Int32Var(&w.partition, "partition", -1, "the key's partition; -1: search for the key")
	_ = fs.SetAnnotation("partition", commandLineOnly, []string{"yes"})
	c.httpFlags(cmd)
	return cmd
}

// path validates the flags and returns the path of the HTTP request.
func (w *whoisFlags) path(text, inHex bool) (string, error) {
	switch {
	case w.group == "":
		return "", usagef("--group is required")
	case w.topic == "":
		return "", usagef("--topic is required")
	case text && inHex:
		return "", usagef("--key, --key-hex: set only one of them")
	case !text && !inHex:
		return "", usagef("--key is required")
	case w.partition < -1:
		return "", usagef("--partition: %d is not a partition", w.partition)
	}
	key := []byte(w.key)
	if inHex {
		var err error
		if key, err = hex.DecodeString(w.keyHex); err != nil {
			return "", usagef("--key-hex: %w", err)
		}
	}
	q := url.Values{"topic": {w.topic}, "key": {hex.EncodeToString(key)}, "key_encoding": {"hex"}}
	if w.partition >= 0 {
		q.Set("partition", strconv.Itoa(int(w.partition)))
	}
	return httpapi.GroupPath(w.group) + "/key?" + q.Encode(), nil
}

func (a *app) printKey(k *httpapi.Key) error {
	by := ""
	if k.PartitionBy != "given" {
		by = " (by " + k.PartitionBy + ")"
	}
	owner := cmp.Or(workerName(k.Range.Worker, k.Range.Plain), "nobody")
	if k.Range.MemberID != "" {
		owner += " of member " + k.Range.MemberID
	}
	state := k.Range.State
	if since := timeText(k.Range.Since); since != "" {
		state += " since " + since
	}
	if text := waitReason(&k.Range); text != "" {
		state += ": " + text
	}
	frontier := "nothing is committed"
	if k.Frontier >= 0 {
		frontier = strconv.FormatInt(k.Frontier, 10)
	}
	t := table{heading: []string{"slot", k.SlotHex}}
	if k.Header != "" {
		t.add("ordered by", "the header "+k.Header)
	}
	t.add("partition", fmt.Sprintf("%s/%d%s", k.Topic, k.Partition, by))
	if k.FoundAt != nil {
		t.add("found at", fmt.Sprintf("offset %d", *k.FoundAt))
	}
	if len(k.AlsoIn) > 0 {
		t.add("also in", "partition "+joinInts(k.AlsoIn)+": order is kept only within a partition")
	}
	if k.NotFound != "" {
		t.add("not found", k.NotFound+"; the partition is a guess")
	}
	t.add("owner", owner)
	if k.Range.Lane != 0 {
		t.add("lane", fmt.Sprintf("%d (the partition number that its consumer sees)", k.Range.Lane))
		t.add("delay", delayText(&k.Range))
	}
	if k.Shared {
		t.add("range", slots(&k.Range))
		t.add("lease", lease(k.Range.Lease))
	}
	t.add("state", state)
	t.add("frontier", frontier)
	t.add("log end", optional(k.LogEnd))
	t.add("lag", optional(k.Lag))
	return a.printTable(&t)
}

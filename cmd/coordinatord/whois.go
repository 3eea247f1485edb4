package main

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// whoisFlags identify a key, by itself or by one of its records.
type whoisFlags struct {
	group, topic string
	key, keyHex  string
	partition    int32
	offset       int64
	verbose      bool
}

func (a *app) whoisCommand() *cobra.Command {
	var c clientFlags
	var w whoisFlags
	cmd := &cobra.Command{
		Use:   "whois --group G --topic T --key K",
		Short: "Show who owns a key, its progress and why it waits",
		Long: `Shows a key's partition and lane, its owner, the offset up to which it is
processed, and the reason if it is waiting.

Without --partition the daemon searches the topic's newest records for the key.
If none has it, the partition is the one that the Java client would choose.

In a group with --order-by header:NAME, --key is the value of that header.

In place of the key, name one of its records by --partition and --offset, as the
consumer's log prints them. The record is read with your own login, as by keys park.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			key, err := w.check(cmd.Flags().Changed)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			byRecord := cmd.Flags().Changed("offset")
			if byRecord {
				if key, err = a.keyOfRecord(ctx, cmd, &w, c.timeout); err != nil {
					return err
				}
			}
			var k httpapi.Key
			if err := c.get(ctx, w.path(key), &k); err != nil {
				return err
			}
			if c.output == formatJSON {
				return a.printJSON(k)
			}
			t := keyRows(&k, w.verbose)
			if byRecord {
				t.add("key", quotedKey(key))
			}
			return a.printTable(t)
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
	fs.Int64Var(&w.offset, "offset", -1, "the offset of a record in --partition, which may then be a lane; in place of --key")
	fs.BoolVar(&w.verbose, "verbose", false, "also show the key's slot, range and lease")
	onlyOnCommandLine(cmd, "partition", "offset")
	c.httpFlags(cmd)
	return cmd
}

// check validates the flags, and returns the key unless a record names it.
func (w *whoisFlags) check(given func(flag string) bool) ([]byte, error) {
	names := slices.DeleteFunc([]string{"key", "key-hex", "offset"}, func(name string) bool { return !given(name) })
	switch {
	case w.group == "":
		return nil, usagef("--group is required")
	case w.topic == "":
		return nil, usagef("--topic is required")
	case len(names) > 1:
		return nil, usagef("--%s, --%s: set only one of them", names[0], names[1])
	case len(names) == 0:
		return nil, usagef("name a key by --key, or a record by --partition and --offset")
	case w.partition < -1:
		return nil, usagef("--partition: %d is not a partition", w.partition)
	case given("offset") && w.offset < 0:
		return nil, usagef("--offset must not be negative")
	case given("offset") && w.partition < 0:
		return nil, usagef("--offset needs --partition")
	case !given("key-hex"):
		return []byte(w.key), nil
	}
	key, err := hex.DecodeString(w.keyHex)
	if err != nil {
		return nil, usagef("--key-hex: %w", err)
	}
	return key, nil
}

// keyOfRecord returns the key of the record that the flags name, and sets their partition to the real one. The HTTP port shows no keys,
// so the record comes from the daemon's bootstrap listener.
func (a *app) keyOfRecord(ctx context.Context, cmd *cobra.Command, w *whoisFlags, timeout time.Duration) ([]byte, error) {
	fs, l := cmd.Flags(), newLocator()
	from := a.namingFlag(fs, bootstrapFlag)
	if a.sources[from] != sourceCommandLine { // the environment may name another daemon than the one that is asked for the owner
		from = httpFlag
	}
	if err := l.setPort(ctx, fs, from, bootstrapFlag); err != nil {
		return nil, err
	}
	asked := &keyFlags{clientFlags: l.client, group: w.group, topic: w.topic, partition: w.partition, offset: w.offset}
	asked.bootstrap, asked.timeout = []string{fs.Lookup(bootstrapFlag).Value.String()}, timeout
	client, err := asked.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	c := &keyClient{laneClient: laneClient{&asked.clientFlags, client}, asked: asked}
	if err := c.refresh(ctx); err != nil {
		return nil, err
	}
	named, err := c.locate(ctx)
	if err != nil {
		return nil, err
	}
	if named.key == nil {
		return nil, fmt.Errorf("the record at offset %d of %s/%d has no %s", w.offset, w.topic, named.partition, orderedPart(c.state.Order))
	}
	w.partition = named.partition
	return named.key, nil
}

// path returns the path of the HTTP request.
func (w *whoisFlags) path(key []byte) string {
	q := url.Values{"topic": {w.topic}, "key": {hex.EncodeToString(key)}, "key_encoding": {"hex"}}
	if w.partition >= 0 {
		q.Set("partition", strconv.Itoa(int(w.partition)))
	}
	return httpapi.GroupPath(w.group) + "/key?" + q.Encode()
}

// keyRows returns a table of names and values.
func keyRows(k *httpapi.Key, verbose bool) *table {
	by := ""
	if k.PartitionBy != "given" {
		by = " (by " + k.PartitionBy + ")"
	}
	owner := cmp.Or(k.Range.Worker, k.Range.MemberID, "nobody")
	if k.Range.Worker != "" && k.Range.MemberID != "" {
		owner += " of member " + k.Range.MemberID
	}
	state := k.Range.State
	if since := timeText(k.Range.Since); since != "" {
		state += " since " + since
	}
	if text := waitReason(&k.Range); text != "" {
		state += ": " + text
	}
	committed := "nothing"
	if k.Frontier >= 0 {
		committed = strconv.FormatInt(k.Frontier, 10)
	}
	t := &table{heading: []string{"partition", printable(fmt.Sprintf("%s/%d%s", k.Topic, k.Partition, by))}}
	if k.Header != "" {
		t.add("ordered by", "the header "+k.Header)
	}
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
	}
	t.add("state", state)
	t.add("committed", committed)
	t.add("log end", optional(k.LogEnd))
	t.add("lag", optional(k.Lag))
	if !verbose {
		return t
	}
	t.add("slot", k.SlotHex)
	if k.Shared {
		t.add("range", slots(&k.Range))
		t.add("lease", lease(k.Range.Lease))
	}
	if k.Range.Lane != 0 {
		t.add("delay", delayText(&k.Range))
	}
	return t
}

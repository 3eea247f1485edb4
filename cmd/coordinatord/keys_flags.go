package main

import (
	"encoding/hex"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// keyFlags are the flags of the keys commands.
type keyFlags struct {
	clientFlags
	op                       laneconfig.KeyOp // "": list
	group, topic, to         string
	keyText, keyHex, slotHex string
	partition                int32 // or a lane's number; -1: not given
	offset                   int64 // -1: not given
	noRetry                  bool
	all, withEarlier         bool
	resumesAfter, resumeSet  bool

	// check sets these:
	key  []byte // nil: not given
	slot uint32 // of --slot
}

func (f *keyFlags) register(cmd *cobra.Command) {
	fs := cmd.Flags()
	usage := "the group (required)"
	if f.op == "" {
		usage = "the group (default: all)"
	}
	fs.StringVar(&f.group, "group", "", usage)
	fs.StringVar(&f.topic, "topic", "", "the topic, if the group reads several")
	if f.op != "" {
		fs.StringVar(&f.keyText, "key", "", "the key, as text")
		fs.StringVar(&f.keyHex, "key-hex", "", "the key's bytes in hexadecimal, in place of --key")
		fs.Int32Var(&f.partition, "partition", -1, "the partition or lane; -1: search for the key")
		fs.Int64Var(&f.offset, "offset", -1, "the offset of a record in --partition, in place of --key")
	}
	if f.op == laneconfig.Park {
		fs.BoolVar(&f.noRetry, "no-retry", false, "exempt the key from the group's --retry-after, also if it is parked already")
	}
	if f.op == laneconfig.Retry {
		fs.StringVar(&f.slotHex, "slot", "", "the hash that keys list shows for a key that you may not read, in place of --key")
		fs.BoolVar(&f.all, "all", false, "every parked key of the group")
	}
	if f.op == laneconfig.Skip {
		fs.BoolVar(&f.all, "all", false, "drop all waiting records of the key")
		fs.BoolVar(&f.withEarlier, "with-earlier", false, "drop the key's records that wait before this one, instead of delivering them")
		fs.BoolVar(&f.resumesAfter, "resumes-after", false, "the application commits the offset of its last record, and resumes after it (default: as the daemon has seen it resume)")
		fs.StringVar(&f.to, "to", "", "first copy the records to this dead-letter `topic`, which must exist")
	}
	fs.VisitAll(func(flag *pflag.Flag) { _ = fs.SetAnnotation(flag.Name, commandLineOnly, []string{"yes"}) })
	f.kafkaFlags(cmd)
	f.timeout = keysTimeout
	fs.Lookup("timeout").DefValue = keysTimeout.String()
}

// check returns a usage error unless the flags of a change name a group and one key.
func (f *keyFlags) check(cmd *cobra.Command) error {
	if f.op == "" && !cmd.Flags().Changed(groupFlag) {
		return nil
	}
	if f.group == "" {
		return usagef("--group is required")
	}
	if err := oneLaneGroup(cmd, []string{f.group}); err != nil || f.op == "" {
		return err
	}
	given := cmd.Flags().Changed
	f.resumeSet = given("resumes-after")
	names := slices.DeleteFunc([]string{"key", "key-hex", "offset", "slot"}, func(name string) bool { return !given(name) })
	allKeys := f.all && f.op == laneconfig.Retry
	switch {
	case allKeys && (len(names) > 0 || given("topic") || given("partition")):
		return usagef("--all retries every key of the group: name no topic, partition or key")
	case allKeys:
		return nil
	case len(names) == 0:
		return usagef("name a key by --key, or a record by --partition and --offset")
	case len(names) > 1:
		return usagef("--%s, --%s: set only one of them", names[0], names[1])
	case f.partition < -1 || given("offset") && f.offset < 0:
		return usagef("--partition and --offset must not be negative")
	case given("offset") && f.partition < 0:
		return usagef("--offset needs --partition")
	case f.all && f.withEarlier:
		return usagef("--all and --with-earlier are mutually exclusive")
	case given("to") && f.to == "": // as from an unset variable: the records would be dropped without a copy
		return usagef("--to: the name is empty")
	}
	return f.parse(names[0])
}

func (f *keyFlags) parse(flag string) (err error) {
	switch flag {
	case "key":
		f.key = append([]byte{}, f.keyText...)
	case "key-hex":
		f.key, err = hex.AppendDecode([]byte{}, []byte(f.keyHex))
	case "slot":
		var slot uint64
		slot, err = strconv.ParseUint(f.slotHex, 16, 32)
		f.slot = uint32(slot)
	}
	if err != nil {
		return usagef("--%s: %w", flag, err)
	}
	return nil
}

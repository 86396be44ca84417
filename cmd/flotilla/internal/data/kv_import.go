package data

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/etcdsource"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/tabular"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// importer holds the flags of kv import.
type importer struct {
	*kvFlags
	con     *command.Console
	command *cobra.Command

	table   tabular.Options
	skipBad bool
	badPath string

	etcd           etcdsource.Options
	snapshotPath   string
	prefix         string
	keepRevisions  bool
	strict         bool
	clientsStopped bool

	dryRun, restart bool
	stateDir        string
	rate            command.RateLimit
}

// fileFlags are those that make no sense with --from-etcd or --from-etcd-snapshot.
var fileFlags = []string{
	"key", "value", "value-json", "literal", "format", "encoding", "separator", "columns", "no-quotes",
	"quotes", "header-line", "decimal-mark", "skip-bad", "bad-file", "ttl",
}

func kvImport(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:        "import FILE | import --from-etcd ENDPOINT | import --from-etcd-snapshot FILE",
		SuggestFor: []string{"load"},
		Short:      "Load keys from CSV, JSON lines or etcd",
		Long: `Write a key for each row of FILE, or of standard input if FILE is -. The format, the encoding,
the separator and the header are detected; --dry-run shows them. If a key occurs twice, the last
row wins. An import is not one transaction, and has no timeout unless you set one.

The columns are key, value and, optionally, expires or ttl_seconds. Cells of the first two may be
in text:, hex:, b64: or esc: notation. For other tables, build the key with --key, and choose the
value with --value or --value-json.

An import stops at the first bad row. That includes a row with two possible meanings, and the error
names the flag that chooses one. With --skip-bad it collects bad rows in a file, and exits with
code 9. After any interruption the same command continues, unless it reads a pipe. See
docs/build/import-export.md.

--from-etcd reads a running etcd. --from-etcd-snapshot reads a file of etcdctl snapshot save, or the
db of a stopped member, and checks all of it before the first write.

With --keep-revisions, the command moves an etcd into a new etcd keyspace, with its
revisions and leases. Such an import starts over after an interruption. See
docs/build/move-etcd.md.`,
		Example: `  flotilla kv import pairs.csv
  flotilla kv import users.csv --key 'user:{id}' --value-json --dry-run
  gzip -dc all.jsonl.gz | flotilla kv import -
  flotilla kv import --from-etcd 10.0.0.9:2379 --prefix /app/
  flotilla kv import --from-etcd 10.0.0.9:2379 --keep-revisions --keyspace kube
  flotilla kv import --from-etcd-snapshot etcd.db --keep-revisions --keyspace kube`,
	}
	im := &importer{kvFlags: f, con: con, command: c}
	im.addFlags(c.Flags())
	im.rate.Add(c, "keys and values")
	c.Args = func(_ *cobra.Command, args []string) error { return im.checkArgs(args) }
	c.RunE = func(_ *cobra.Command, args []string) error {
		if err := f.checkWrite(); err != nil {
			return err
		}
		if len(args) == 0 {
			return im.fromEtcd()
		}
		return im.fromFile(args[0])
	}
	return c
}

func (im *importer) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&im.table.Key, "key", "", "build the key from columns, as in 'user:{id}' (default '{key}')")
	flags.StringVar(&im.table.Value, "value", "", "take the value from this column, and ignore the others (default value)")
	flags.BoolVar(&im.table.ValueJSON, "value-json", false, "store the whole row as a JSON object")
	flags.BoolVar(&im.table.Literal, "literal", false, "take cells as they are: decode no notation, and accept cells that look damaged")
	flags.BoolVar(&im.table.NoExpiry, "no-expiry", false, "ignore the columns expires and ttl_seconds, and etcd's leases")
	flags.DurationVar(&im.table.TTL, "ttl", 0, "TTL of the rows that have none, from the start of the import")
	flags.StringVar(&im.table.Format, "format", "", "csv or jsonl (default detected)")
	flags.StringVar(&im.table.Encoding, "encoding", "", "encoding of a file without a byte order mark: "+tabular.Encodings())
	flags.StringVar(&im.table.Separator, "separator", "", "character between the cells, or tab (default detected)")
	flags.StringSliceVar(&im.table.Columns, "columns", nil, "names of the columns of a file without a header, such as key,value")
	flags.BoolVar(&im.table.NoQuotes, "no-quotes", false, "take quotes as text, as in the TSV of databases")
	flags.BoolVar(&im.table.Quotes, "quotes", false, "take quotes as enclosing their cells, even where they may be text")
	flags.IntVar(&im.table.HeaderLine, "header-line", 0, "`number` of the header's line; the rows above it are ignored (default detected)")
	flags.StringVar(&im.table.DecimalMark, "decimal-mark", "", "decimal mark of a ttl_seconds such as 86.400: . or ,")
	flags.BoolVar(&im.skipBad, "skip-bad", false, "write bad rows to a file and go on")
	flags.StringVar(&im.badPath, "bad-file", "", "file for --skip-bad (default NAME.bad.csv or NAME.bad.jsonl beside FILE)")

	flags.StringVar(&im.etcd.Endpoint, "from-etcd", "", "copy from the etcd member at host:port or https://host:port")
	flags.StringVar(&im.snapshotPath, "from-etcd-snapshot", "", "copy from a snapshot file of etcd, or from a stopped member's db")
	flags.StringVar(&im.prefix, "prefix", "", "copy only etcd's keys with this prefix")
	flags.BoolVar(&im.keepRevisions, "keep-revisions", false, "keep revisions and leases, in an etcd keyspace")
	flags.BoolVar(&im.strict, "strict", true,
		"with --keep-revisions, fail if a client changes etcd's keys during the import; --strict=false is for a trial")
	flags.BoolVar(&im.clientsStopped, "clients-stopped", false,
		"with --keep-revisions, continue at the snapshot's revision, because no client has seen a later one")
	flags.StringVar(&im.etcd.CAPath, "etcd-ca-path", "", "path of etcd's CA certificate in PEM format")
	flags.StringVar(&im.etcd.CertPath, "etcd-cert-path", "", "path of the client certificate for etcd in PEM format")
	flags.StringVar(&im.etcd.KeyPath, "etcd-key-path", "", "path of that certificate's private key in PEM format")
	flags.StringVar(&im.etcd.User, "etcd-user", "", "name of the user in etcd")
	flags.StringVar(&im.etcd.PasswordFile, "etcd-password-file", "", "path of a file with that user's password")

	flags.BoolVar(&im.dryRun, "dry-run", false, "check all rows and show the first, but write nothing")
	flags.BoolVar(&im.restart, "restart", false, "begin at the first row, even if an earlier run has not finished")
	flags.StringVar(&im.stateDir, "state-dir", "", bulk.StateDirHelp)
}

func (im *importer) checkArgs(args []string) (err error) {
	flags := im.command.Flags()
	live, snapshot := flags.Changed("from-etcd"), flags.Changed("from-etcd-snapshot")
	etcd, source := live || snapshot, "--from-etcd"
	if snapshot {
		source = "--from-etcd-snapshot"
	}

	switch {
	case live && snapshot:
		return errors.New("give either --from-etcd or --from-etcd-snapshot")
	case snapshot && (im.snapshotPath == "" || im.snapshotPath == "-"):
		return errors.New("--from-etcd-snapshot needs the name of a file, which it reads twice")
	case etcd && len(args) > 0:
		return fmt.Errorf("give either FILE or %s; --prefix selects etcd's keys", source)
	case !etcd && len(args) != 1:
		return errors.New("give one FILE, - for standard input, --from-etcd or --from-etcd-snapshot")
	case flags.Changed("strict") && snapshot:
		return errors.New("--strict is only for --from-etcd: a snapshot does not show what etcd did after it")
	case im.clientsStopped && !(snapshot && im.keepRevisions):
		return errors.New("--clients-stopped is only for --from-etcd-snapshot with --keep-revisions")
	case flags.Changed("strict") && !im.keepRevisions:
		return errors.New("--strict is only for --keep-revisions")
	case im.keepRevisions && !etcd:
		return errors.New("--keep-revisions is only for --from-etcd and --from-etcd-snapshot")
	case im.keepRevisions && im.table.NoExpiry:
		return errors.New("--keep-revisions keeps the leases, and cannot be combined with --no-expiry")
	case im.badPath != "" && !im.skipBad:
		return errors.New("--bad-file needs --skip-bad")
	case im.badPath == "-":
		return errors.New("--bad-file needs the name of a file")
	}
	flags.Visit(func(flag *pflag.Flag) {
		switch {
		case etcd && slices.Contains(fileFlags, flag.Name):
			err = fmt.Errorf("--%s is only for files, not for %s", flag.Name, source)
		case !etcd && flag.Name == "prefix":
			err = errors.New("--prefix is only for --from-etcd and --from-etcd-snapshot; " +
				"--key 'user:{key}' puts a prefix before the keys of a file")
		case !live && strings.HasPrefix(flag.Name, "etcd-"):
			err = fmt.Errorf("--%s is only for --from-etcd", flag.Name)
		}
	})
	return err
}

// importJSON is the result of an import, with its earlier runs.
type importJSON struct {
	Rows     uint64 `json:"rows"`
	Expired  uint64 `json:"expired,omitempty"`
	Skipped  uint64 `json:"skipped,omitempty"`
	BadFile  string `json:"bad_file,omitempty"`
	Revision int64  `json:"etcd_revision,omitempty"`
}

func (im *importer) printResult(done checkpoint) error {
	if done.Expired > 0 {
		im.con.Notef("%s had expired already, and left no key; --no-expiry would keep such rows", command.Count(int(done.Expired), "row"))
	}
	result := importJSON{Rows: done.Rows, Expired: done.Expired, Skipped: done.Skipped, Revision: done.Revision}
	if done.Skipped > 0 {
		result.BadFile = im.badPath
	}
	return im.con.PrintResult(&im.Format, result, func() {
		if done.Revision != 0 {
			im.con.Printf("imported %s as of etcd's revision %d\n", command.Count(int(done.Rows), "key"), done.Revision)
		} else {
			im.con.Printf("imported %s\n", command.Count(int(done.Rows), "row"))
		}
	})
}

package setup

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/clientdir"
)

// print shows what was written, and the commands that put it to work.
func (ch *change) print(con *command.Console) {
	ch.printFolders(con)

	if ch.hosts[0].isLoopback() {
		ch.printRehearsal(con)
	} else {
		ch.printStart(con)
	}

	old := ch.retired.Name
	mustRemove := old != "" && !slices.ContainsFunc(ch.removed, named(old))
	if mustRemove {
		con.Printf("\nThen remove %s, and check the cluster. If that host runs, leave it on until then:\n", old)
	} else {
		con.Printf("\nThen check the cluster:\n")
	}
	con.Printf("  export %s=%s\n", clientdir.Variable, command.ShellQuote(filepath.Join(ch.abs, adminFolder)))
	if mustRemove {
		con.Printf("  flotilla host remove %s\n", old)
	}
	con.Printf("  flotilla status\n")

	switch {
	case ch.standby.url != "" && ch.isNew:
		folders := " flotilla app folders then writes the folders of the other cluster's applications."
		if ch.pair.site != nil {
			folders = ""
		}
		con.Printf("\nThe cluster becomes a standby as soon as it finds a backup at the URL of --standby, unless it has keys or\n"+
			"keyspaces by then.%s\n", folders)
	case ch.standby.url != "":
		con.Printf("\nOnly a cluster without keys and keyspaces becomes a standby by itself. Any other goes on serving, and\n" +
			"its follower waits for flotilla standby demote and flotilla standby reload.\n")
	case ch.isNew:
		con.Printf("\nWhen it is healthy, flotilla app add NAME adds an application.\n")
	}
}

func (ch *change) printFolders(con *command.Console) {
	if ch.isNew {
		con.Printf("Wrote the folders of a new cluster:\n")
	} else {
		con.Printf("Added to the existing cluster:\n")
	}

	table := tabwriter.NewWriter(con.Out, 0, 0, 2, ' ', 0)
	for _, h := range ch.changed() {
		var duties []string
		for _, role := range h.roles() {
			duties = append(duties, string(role))
		}
		if h.Backup {
			duties = append(duties, "backup")
		}
		if h.Standby {
			duties = append(duties, "standby")
		}
		fmt.Fprintf(table, "  %s\t%s\n", ch.path(h.Name), strings.Join(duties, ", "))
	}
	if ch.isNew {
		fmt.Fprintf(table, "  %s\tyour certificate and the authority's key: keep it secret\n", ch.path(adminFolder))
	}
	table.Flush()

	if len(ch.inherited) > 0 {
		con.Printf("Inherited from the other hosts: %s.\n", strings.Join(ch.inherited, ", "))
	}
}

// printStart prints the commands for machines that have the package.
func (ch *change) printStart(con *command.Console) {
	ch.printAccess(con, ch.backup, "write to")
	ch.printAccess(con, ch.standby, "read")

	con.Printf(`
With the package installed on each host, copy its folder and start its services:
  for host in %[1]s; do
    scp -r %[2]s/$host/* root@$host:/etc/flotilla/
    ssh root@$host systemctl enable --now --no-block $(cat %[2]s/$host/services)
  done
`, joinNames(ch.changed(), " "), ch.argument())
}

// printAccess says what a new or moved job needs to reach its URL.
func (ch *change) printAccess(con *command.Console, p placement, verb string) {
	switch {
	case p.host == "":
	case p.url == "":
		con.Printf("\nThe %s moves to %s, which needs the same access to its URL.\n", p.title, p.host)
	case isS3(p.url):
		con.Printf("\nPut the bucket's region and credentials into %s.\n", ch.path(p.host, p.file))
	default:
		con.Printf("\nOn %s, mount %s from another machine, and let the user flotilla %s it.\n", p.host, p.url, verb)
	}
}

// printRehearsal prints the commands that run all hosts on this machine.
func (ch *change) printRehearsal(con *command.Console) {
	if len(ch.added) > 0 {
		con.Printf("\nStart the processes in this shell. To stop them later, run kill $(jobs -p).\n")
	}
	for _, h := range ch.added {
		ch.printProcesses(con, h)
	}

	// The user's own shell may not split the flags into words, and no shell accepts CRLF.
	printJob := func(p placement, script string) {
		const readSettings = `eval "$(tr -d "\r" <"$0.env")"; `
		con.Printf("  sh -ac '%s' %s >>%[2]s.log 2>&1 &\n", readSettings+script, ch.argument(p.host, p.name))
	}

	if ch.backup.host != "" {
		con.Printf("\nWhen the cluster is healthy, start the backup:\n")
		if ch.backup.url != "" && !isS3(ch.backup.url) {
			con.Printf("  mkdir -p %s\n", command.ShellQuote(ch.backup.url))
		}
		printJob(ch.backup, `exec flotilla backup follow "$BACKUP_URL" --client-dir "$0" $BACKUP_FOLLOW_FLAGS`)
	}
	if ch.standby.host != "" {
		con.Printf("\nWhen the cluster is healthy, start the follower:\n")
		printJob(ch.standby, `cd "$0" && exec flotilla standby follow "$STANDBY_URL" --wait --client-dir . $STANDBY_FOLLOW_FLAGS`)
	}
}

// printProcesses prints the commands that run the servers of a host in a rehearsal.
func (c cluster) printProcesses(con *command.Console, h host) {
	for _, file := range h.files() {
		name := strings.TrimSuffix(file, ".toml")
		con.Printf("  flotilla %s --config %[2]s.toml 2>>%[2]s.log &\n", name, c.argument(h.Name, name))
	}
}

// printUpdates names the existing folders that have changed, because their copies have not.
func (ch *change) printUpdates(con *command.Console) {
	var hosts, clients []string
	for _, name := range ch.updated {
		if ch.has(name, hostFile) {
			hosts = append(hosts, name)
		} else if name != adminFolder {
			clients = append(clients, ch.path(name))
		}
	}

	rehearsal := ch.hosts[0].isLoopback()
	if len(ch.renamed) > 0 && !rehearsal {
		con.Printf("\nThe folders of %s have new certificates. Copy them now.\n", joinNames(ch.renamed, ", "))
	} else if len(hosts) > 0 && !rehearsal {
		con.Printf("\nThe folders of %s have new addresses. Copy them before you replace another host.\n",
			strings.Join(hosts, ", "))
	}
	if len(clients) > 0 {
		con.Printf("\nThese folders have new addresses, so hand them out again: %s.\n", strings.Join(clients, ", "))
	}

	purpose := "to begin an encrypted chain"
	if ch.unencrypted {
		purpose = "to back up without encryption"
	}
	switch name := backupJob.hostAmong(ch.hosts); {
	case !ch.setsEncryption() || ch.backup.host != "":
	case rehearsal:
		con.Printf("\nStop the backup, which jobs -l lists, and start it again %s.\n", purpose)
	default:
		con.Printf(`
Copy the backup's settings, and restart it %[3]s:
  scp %[1]s root@%[2]s:/etc/flotilla/
  ssh root@%[2]s systemctl restart flotilla-backup
`, ch.argument(name, backupFile), name, purpose)
	}

	switch name := standbyJob.hostAmong(ch.hosts); {
	case ch.standbyKeys == nil || ch.standby.host != "":
	case rehearsal:
		con.Printf("\nStop the follower, which jobs -l lists, and start it again to use the new keys.\n")
	default:
		con.Printf(`
Copy the follower's settings and keys, and restart it:
  scp -r %[1]s %[2]s root@%[3]s:/etc/flotilla/
  ssh root@%[3]s systemctl restart flotilla-standby
`, ch.argument(name, standbyFile), ch.argument(name, standbyUser), name)
	}
}

// argument returns a path in the directory as a word for a shell. No command takes it for a flag,
// and scp does not take it for a host.
func (c cluster) argument(names ...string) string {
	path := c.path(names...)
	if !filepath.IsAbs(path) && (strings.HasPrefix(path, "-") || strings.Contains(path, ":")) {
		path = "./" + path
	}
	return command.ShellQuote(path)
}

// Package readme runs every command of README.md and of the manual, as a reader would type it.
//
// Each section with commands is a recipe that starts on fresh machines. `make readme` runs them
// all, and this runs one page:
//
//	FLOTILLA_BIN=$PWD/bin/flotilla go test ./tests/readme -v -run TestManual/run/scale
//
// # Blocks
//
// A fenced block marked `sh` is a script that must succeed. What it exports is there for the next
// block on that machine. A block marked `sh background` ends with a command that keeps running:
// `flotilla scheduler`, `store`, `gateway`, `dev`, `demo`, `console` or `backup follow`.
//
// A block marked `text` is the expected output of the block before it, which is repeated until
// each expected line appears. Words and counts must match. Ids, times, durations, sizes and the
// widths of columns need not: samples.go has the list. Three dots match any text.
//
// Any other block needs one of the comments `file`, `from` or `not run`.
//
// # Comments
//
// HTML comments, each on its own line, direct the test:
//
//	after: HEADING                continue from the end of that section, on any page
//	on 10.0.0.1, 10.0.0.2         run the next block there (default 10.0.0.1);
//	                              self=10.0.0.1 gets each machine's address
//	file: PATH                    save the next block as that file
//	from: PATH                    the next block is a piece of that file of the repository
//	not run: WHY                  skip the next block; tests named in WHY must exist
//	run: COMMAND                  set the scene; COMMAND is repeated until it succeeds
//	for TEXT: COMMAND             like run, and its output replaces TEXT from here on
//	needs: COMMAND                skip the rest of the recipe, and say so, if COMMAND fails
//	varies: REGEXP                ignore its matches in the output of the previous block
//	stop the store on 10.0.0.2    send SIGTERM and expect exit code 0
//	start the store on 10.0.0.2   restart it with the same command, and wait until it has begun
//	lose the store on 10.0.0.2    kill it and delete its directory
//
// The last three also accept "the scheduler", "the gateway", and "the host" for all its services.
// COMMAND finds the output of the machine's previous block in the file `printed`. A page whose
// first comment has the word "generated" has no recipes, because the test of its generator compares
// it with the code.
//
// # What the test changes
//
// It changes only addresses, ports and directories, to avoid conflicts with other programs.
// 10.0.0.1 to 10.0.0.9 become loopback addresses. Each has its own /etc/flotilla,
// /var/lib/flotilla, /var/log/flotilla, /var/backups and /etc/systemd/system, and all share /mnt.
// `flotilla dev` and `demo` get a port offset, which is added to every port of 127.0.0.1. They stop
// the one before, as a reader would with Ctrl-C. make and go run at the root of the repository.
// grpcurl and jq are built from the module in tools.
//
// ssh, scp, systemctl, journalctl, runuser and chown are stand-ins, so the test needs no root.
// systemctl runs the commands of the units in deploy/systemd, but has no users, sandbox, timers or
// automatic restarts. It starts stores one after another, so that their ids are predictable.
//
// # The page on production
//
// `make campaign NAME=production` also follows that page, its sequels in hosts.md and the page on
// standbys, without any change. Each host has its own namespaces and root directory, and boots this
// machine's systemd, which runs the packaged units as the user flotilla. Only ssh and scp are
// stand-ins there. It needs root, and outside its namespaces it creates only a temporary directory
// and a cgroup, which it removes.
//
// # Names
//
// Other tests check that the commands, flags, metrics, log messages and make targets exist that
// the pages name. Those that need the binary run only when FLOTILLA_BIN names it.
package readme

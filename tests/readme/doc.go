// Package readme runs every command of README.md and of docs/operating.md.
//
// A fenced block marked `sh` is a script that must succeed. A block marked `sh
// background` starts a server. The tests change only ports, addresses and directories, to
// avoid conflicts with other programs.
//
// In README.md, a background block starts the cluster for the blocks after it. The next
// background block stops that cluster, as a reader would with Ctrl-C. A block marked `sh
// apart` is not run here; each of its lines must be a part of .ci/run. A block marked
// `go` is a function body, which the test wraps in a program. grpcurl and jq are built
// from the module in tools.
//
// In docs/operating.md, each section with commands is a recipe that starts on fresh
// machines. 10.0.0.1 to 10.0.0.3 become loopback addresses, each with a directory for
// /var/lib/flotilla and /etc/flotilla; scp copies between these directories. A block
// marked `text` is the expected output of the block before it, which is repeated until it
// matches. Three dots match any text, and a long number matches any number. HTML
// comments, each on its own line, direct the test:
//
//	after: HEADING                continue from the end of that section
//	on 10.0.0.1, 10.0.0.2         run the next block there (default 10.0.0.1);
//	                              self=10.0.0.1 gets each machine's address
//	not run: WHY                  skip the next block; tests named in WHY must exist
//	for TEXT: COMMAND             replace TEXT with the output of COMMAND
//	stop the store on 10.0.0.2    send SIGTERM and expect exit code 0
//	start the store on 10.0.0.2   restart it with the same command
//	lose the store on 10.0.0.2    kill it and delete its directory
//
// The last three also accept "the scheduler".
//
// The tests run only when FLOTILLA_BIN names the binary (`make readme` does that).
package readme

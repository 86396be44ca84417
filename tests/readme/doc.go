// Package readme runs every command of README.md and of the manual, as a reader would type it.
//
// Each section with commands is a recipe that starts on fresh machines. `make readme` runs them
// all, and this runs one page:
//
//	FLOTILLA_BIN=$PWD/bin/flotilla go test ./tests/readme -v -run TestManual/operate/deploy
//
// # Blocks
//
// A fenced block marked `sh` is a script that must succeed. What it exports is there for the next
// block on that machine. A block marked `sh background` ends with a command that keeps running:
// `flotilla scheduler`, `store`, `gateway`, `dev`, `demo`, `console` or `backup follow`.
//
// A block marked `text` is the expected output of the block before it, which is repeated until
// each expected line appears. Three dots match any text. A number of ten digits or more, a
// duration in milliseconds and a path below /tmp each match any other.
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
//	stop the store on 10.0.0.2    send SIGTERM and expect exit code 0
//	start the store on 10.0.0.2   restart it with the same command, and wait until it has begun
//	lose the store on 10.0.0.2    kill it and delete its directory
//
// The last three also accept "the scheduler". COMMAND finds the output of the machine's previous
// block in the file `printed`. A page whose first comment has the word "generated" has no recipes,
// because the test of its generator compares it with the code.
//
// # What the test changes
//
// It changes only addresses, ports and directories, to avoid conflicts with other programs.
// 10.0.0.1 to 10.0.0.9 become loopback addresses, each with a directory for /var/lib/flotilla and
// /etc/flotilla; scp and ssh act on these directories. `flotilla dev` and `demo` get a port offset,
// which is added to every port of 127.0.0.1. They stop the one before, as a reader would with
// Ctrl-C. make and go run at the root of the repository. grpcurl and jq are built from the module
// in tools.
//
// Other tests check that the commands, flags, metrics, log messages and make targets exist that
// the pages name. Those that need the binary run only when FLOTILLA_BIN names it.
package readme

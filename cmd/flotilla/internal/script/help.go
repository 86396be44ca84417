package script

// CommandsHelp lists the commands.
const CommandsHelp = `  get KEY                   print the key and its value, or a comment if it is absent
  scan [FROM [TO [LIMIT]]]  print the keys from FROM up to TO, with their values
  put KEY VALUE             set the value of a key
  rm KEY                    remove a key
  expect KEY VALUE          fail (exit code 4) unless the key holds the value
  absent KEY                fail (exit code 4) if the key exists`

// WordsHelp describes comments and quotes.
const WordsHelp = `A word that begins with # starts a comment. Quote a word that is empty or contains spaces. Text
in single quotes is taken literally. Text in double quotes may use Go's escapes, such as \" \\
\n and \x00. The prefixes hex:, b64:, esc: and text: work as in flotilla kv. A line of output is
valid as the arguments of put or expect.`

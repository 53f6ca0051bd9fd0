//! The examples at the end of each command's help. Those that need data use the demo's.

use clap::Command;

/// What an example does, and its command line.
type Example = (&'static str, &'static str);

/// Adds the examples to the help of each subcommand.
pub fn add(command: Command) -> Command {
    command.mut_subcommands(|command| match of(command.get_name()) {
        Some(examples) => {
            let examples = examples.map(|(purpose, line)| format!("  # {purpose}\n  vivarium {line}"));
            command.after_help(format!("Examples:\n{}", examples.join("\n\n")))
        }
        None => command,
    })
}

fn of(command: &str) -> Option<[Example; 2]> {
    EXAMPLES.iter().find(|(name, _)| *name == command).map(|(_, examples)| *examples)
}

#[rustfmt::skip]
const EXAMPLES: &[(&str, [Example; 2])] = &[
    ("serve", [
        ("Develop: apply the schema file whenever it changes", "serve --schema schema.graphql --dev"),
        ("Also accept PostgreSQL clients", "serve --data ./data --sql-listen 127.0.0.1:5432"),
    ]),
    ("demo", [
        ("Serve a sample shop at http://127.0.0.1:4000", "demo"),
        ("Serve it from a cluster of three nodes", "demo --nodes 3"),
    ]),
    ("init", [
        ("Create a small app with sign-in and a live list", "init my-app"),
        ("Add the directory vivarium/ to the app in this directory, or update its client library", "init ."),
    ]),
    ("dev", [
        ("Serve vivarium/schema.graphql, with Vite beside it", "dev -- vite"),
        ("Delete the development data, and seed it again", "dev --reset"),
    ]),
    ("docs", [
        ("Search the manual for a task", "docs search restore a backup"),
        ("Print a page", "docs guide/access"),
    ]),
    ("cluster", [
        ("Show the nodes and their roles", "cluster status"),
        ("Create the first node of a cluster", "cluster init --data ./node-1 --cluster-listen 127.0.0.1:4100"),
    ]),
    ("schema", [
        ("Save the current schema", "schema print > schema.graphql"),
        ("Apply it after editing", "schema apply schema.graphql"),
    ]),
    ("database", [
        ("Create a database with a size limit", "database create staging --bytes 10GiB"),
        ("List all databases", "database list"),
    ]),
    ("key", [
        ("Create the first key, which turns access control on", "key create admin --role admin"),
        ("Create a key for monitoring", "key create prometheus --role monitor --expires 30d"),
    ]),
    ("user", [
        ("List the users of the demo's to-do app", "user list --database todos"),
        ("Block a user by login", "user block ada@example.com --database todos"),
    ]),
    ("access", [
        ("Show what signed-in users may do in the demo's to-do app", "access --database todos --role user"),
        ("Try to break the rules of the project in this directory", "access probe"),
    ]),
    ("audit", [
        ("Show the cluster's last ten entries", "audit --cluster --limit 10"),
        ("Check that the database's log is intact", "audit --verify"),
    ]),
    ("query", [
        ("Run a query", "query '{ products(first: 3) { nodes { title price } } }'"),
        ("Run the operation in a file, with variables", r#"query products.graphql --variables '{"first": 3}'"#),
    ]),
    ("watch", [
        ("Print every change to a product", "watch Product"),
        ("Print changes to paid orders, with their previous values", "watch Order --where '{ status: { eq: PAID } }' --previous"),
    ]),
    ("encryption", [
        ("Show which master keys are needed, and which nodes have them", "encryption status"),
        ("Move to the key that is now first in the key file", "encryption rotate"),
    ]),
    ("expiry", [
        ("Show whether expired data is being deleted", "expiry status"),
        ("Resume deletion after a clock jump", "expiry confirm-clock"),
    ]),
    ("jobs", [
        ("Show whether jobs are running, and how many are waiting", "jobs"),
        ("List the jobs and deliveries that were given up", "jobs list --failed"),
    ]),
    ("mail", [
        ("Send a test email through the destination mail", "mail test --from hello@example.com --to ada@example.com"),
        ("Try another destination", "mail test --destination news --from news@example.com --to ada@example.com"),
    ]),
    ("import", [
        ("Import a CSV file, and update the records that exist", "import products.csv --collection Product --on-conflict update"),
        ("Copy the schema and rows of a PostgreSQL database", "import --from postgres://ada@localhost/shop"),
    ]),
    ("export", [
        ("Export one collection as CSV", "export --collection Product --csv --out products.csv"),
        ("Export all collections as JSON lines", "export --all --out ./export"),
    ]),
    ("backup", [
        ("Back up a running server", "backup --out shop.backup"),
        ("Back up continuously, with a snapshot every day", "backup --follow --out ./backups --snapshot-every 1d"),
    ]),
    ("restore", [
        ("Restore a backup file", "restore shop.backup --data ./restored"),
        ("Restore the latest state of a continuous backup", "restore ./backups --data ./latest"),
    ]),
    ("undrop", [
        ("List the dropped collections and fields that can be restored, and until when", "undrop"),
        ("Print the list as JSON", "undrop --json"),
    ]),
    ("check", [
        ("Check the data directory of a stopped server", "check --data ./vivarium-data"),
        ("Print the report as JSON", "check --data ./vivarium-data --json"),
    ]),
    ("erase", [
        ("Erase a customer by its id", "erase Customer AAAAAQGbVq3kcACAAAAAAAAAAAE"),
        ("Erase the customers whose ids are in a file", "erase Customer - < ids.txt"),
    ]),
    ("compact", [
        ("Compact the local server", "compact"),
        ("Compact one node, and print the sizes as JSON", "compact --url http://127.0.0.1:4000 --json"),
    ]),
    ("explain", [
        ("Explain the operation in a file", r#"explain products.graphql --variables '{"first": 3}'"#),
        ("Explain an operation from standard input", "explain - <<< '{ products { totalCount } }'"),
    ]),
    ("operation", [
        ("List the operations that are running on the local server", "operation list"),
        ("List the operations of all databases, with their full text", "operation list --cluster --json"),
    ]),
    ("session", [
        ("List the SQL sessions of the local server", "session list"),
        ("List the sessions of all databases, as JSON", "session list --cluster --json"),
    ]),
    ("status", [
        ("Show the status of the local server", "status"),
        ("Check that a node is ready", "status --ready --url http://127.0.0.1:4000"),
    ]),
    ("sim", [
        ("Generate operations for a schema, to edit", "sim init schema.graphql > workload.graphql"),
        ("Run them under faults, and check their invariants", "sim run schema.graphql workload.graphql --seeds 100"),
    ]),
    ("completion", [
        ("Save the script for bash; load it with `source vivarium.bash`", "completion bash > vivarium.bash"),
        ("Save the script for zsh; move it to a directory in $fpath", "completion zsh > _vivarium"),
    ]),
    ("man", [
        ("Save the main page; read it with `man ./vivarium.1`", "man > vivarium.1"),
        ("Write the pages of all commands", "man --out ./man"),
    ]),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;
    use clap::CommandFactory;

    /// The arguments of a shell line with single quotes, up to a redirection.
    fn arguments(line: &str) -> Vec<&str> {
        let parts = line.split('\'').enumerate();
        let words =
            parts.flat_map(|(at, part)| if at % 2 == 1 { vec![part] } else { part.split_whitespace().collect() });
        ["vivarium"].into_iter().chain(words).take_while(|word| !word.starts_with(['<', '>'])).collect()
    }

    #[test]
    fn every_command_has_two_examples_that_parse() {
        assert_eq!(EXAMPLES.len(), Cli::command().get_subcommands().count());
        for command in Cli::command().get_subcommands().map(Command::get_name) {
            for (_, line) in of(command).unwrap() {
                let matches = Cli::command().try_get_matches_from(arguments(line));
                assert_eq!(matches.unwrap_or_else(|error| panic!("{line}: {error}")).subcommand_name(), Some(command));
            }
        }
    }
}

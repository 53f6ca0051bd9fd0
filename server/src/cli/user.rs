//! `vivarium user`: list, block, unblock and sign out the users of a database, and manage their credentials.

use super::database_copy::warn_of_copies_with_user;
use super::schema::instant;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, or_dash, output, table};
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::io::{self, IsTerminal, Read};
use std::path::Path;
use vivarium_http::{check_password_hash, hash_password};
use vivarium_schema::auth::Secret;

/// More than the longest password, so that a longer input is refused and not cut.
const INPUT_BYTES_MAX: u64 = 8 << 10;
const USERS: &str = "query ($first: Int!, $after: String) { users(first: $first, after: $after) {
  next users { id login collidesWith subject verified hasPassword blocked sessions createdMicros } } }";
const CREDENTIALS: &str = "query ($user: String!) { user(user: $user) {
  id hasPassword identities { id provider email createdMicros } passkeys { id name createdMicros lastUsedMicros } } }";

/// Manage the users of a database.
#[derive(Subcommand)]
pub enum User {
    /// List users
    List(List),
    /// Revoke a user's sessions and reject future sign-ins
    Block(Selection),
    /// Allow a blocked user to sign in again
    Unblock(Selection),
    /// Revoke a user's sessions, and reject the JWTs issued for the user so far
    SignOut(SignOut),
    /// Set a user's password from standard input, and revoke the user's sessions
    SetPassword(SetPassword),
    /// List a user's password, identities at providers and passkeys
    Credentials(Selection),
    /// Remove an identity or a passkey, and revoke the user's sessions
    Unlink(Unlink),
}

#[derive(Args)]
pub struct List {
    /// The maximum number of users
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(i32).range(1..))]
    limit: i32,
    /// Start after the user with this id
    #[arg(long, value_name = "ID")]
    after: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub struct Selection {
    /// The user's login, id or JWT subject
    user: String,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub struct SignOut {
    #[command(flatten)]
    user: Selection,
    /// Treat USER as a JWT subject, even if it has no record in the database
    #[arg(long)]
    subject: bool,
}

#[derive(Args)]
pub struct SetPassword {
    #[command(flatten)]
    user: Selection,
    /// The input is a bcrypt hash, or an argon2 hash in the PHC format, from another system
    #[arg(long)]
    hash: bool,
}

#[derive(Args)]
pub struct Unlink {
    #[command(flatten)]
    user: Selection,
    /// The id of the identity or the passkey, as `user credentials` shows it
    #[arg(allow_hyphen_values = true)]
    id: String,
}

#[derive(Deserialize)]
struct UserPage {
    users: Vec<UserInfo>,
    next: Option<String>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct UserInfo {
    id: String,
    login: Option<String>,
    collides_with: Vec<String>,
    subject: Option<String>,
    verified: Option<bool>,
    has_password: bool,
    blocked: bool,
    sessions: u32,
    created_micros: String,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Credentials {
    id: String,
    has_password: bool,
    identities: Vec<Identity>,
    passkeys: Vec<Passkey>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Identity {
    id: String,
    provider: String,
    email: Option<String>,
    created_micros: String,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Passkey {
    id: String,
    name: Option<String>,
    created_micros: String,
    last_used_micros: Option<String>,
}

impl User {
    /// Runs the command.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            User::List(list) => list.run(),
            User::SetPassword(set) => set.run(),
            User::Credentials(user) => user.list_credentials(),
            User::Unlink(unlink) => unlink.run(),
            User::Block(user) => user.block(),
            User::Unblock(user) => user.change("unblockUser(user: $user)", "unblocked"),
            User::SignOut(SignOut { user, subject: false }) => user.change("signOutUser(user: $user)", "signed out"),
            User::SignOut(SignOut { user, subject: true }) => {
                user.change("signOutSubject(subject: $user)", "signed out")
            }
        }
    }
}

impl List {
    fn run(self) -> Result<(), CliError> {
        let client = self.server.client()?;
        let (mut users, mut after, limit) = (Vec::new(), self.after, self.limit as usize);
        loop {
            let page: UserPage = client.admin_field(USERS, &json!({ "first": limit - users.len(), "after": after }))?;
            users.extend(page.users);
            after = page.next;
            if after.is_none() || users.len() >= limit {
                break;
            }
        }
        let collisions: Vec<String> = users.iter().filter_map(UserInfo::collision).collect();
        if self.json {
            output::json(&users)?;
        } else {
            output::data(&table(
                ["id", "login", "state", "sessions", "created"],
                users.into_iter().map(UserInfo::row),
            ))?;
        }
        collisions.iter().for_each(|collision| output::print_info(collision));
        if let Some(after) = after {
            output::print_info(&format!("There are more users. Raise --limit, or continue with --after {after}"));
        }
        Ok(())
    }
}

impl SetPassword {
    /// The password is hashed here, so it never reaches the server.
    fn run(self) -> Result<(), CliError> {
        let SetPassword { user: Selection { user, server, json }, hash: is_hash } = self;
        if io::stdin().is_terminal() {
            let message = "A terminal would show the password. Pipe it in: vivarium user set-password USER < FILE";
            return Err(CliError::new(Exit::Usage, message));
        }
        let mut text = String::new();
        let read = io::stdin().take(INPUT_BYTES_MAX).read_to_string(&mut text);
        read.map_err(|error| CliError::file("read", Path::new("-"), &error))?;
        let line = text.strip_suffix('\n').map_or(text.as_str(), |line| line.strip_suffix('\r').unwrap_or(line));
        let input = Secret::new(line.to_owned());
        let hash = if is_hash { check_password_hash(&input).map(|()| input) } else { hash_password(&input) };
        let hash = hash.map_err(|failure| CliError::new(Exit::Usage, failure.message))?;
        let mutation = "mutation ($user: String!, $hash: String!) { setPasswordHash(user: $user, hash: $hash) }";
        let client = server.client()?;
        client.admin_field::<bool>(mutation, &json!({ "user": user, "hash": hash.expose() }))?;
        warn_of_copies_with_user(&client, &user);
        if json {
            return output::json(&json!({ "user": user, "result": "password set" }));
        }
        output::print_info(&format!("{user} has a new password, and is signed out."));
        Ok(())
    }
}

impl Unlink {
    fn run(self) -> Result<(), CliError> {
        let Unlink { user: Selection { user, server, json }, id } = self;
        let mutation = "mutation ($user: String!, $id: String!) { unlinkCredential(user: $user, id: $id) }";
        let client = server.client()?;
        client.admin_field::<bool>(mutation, &json!({ "user": user, "id": id }))?;
        warn_of_copies_with_user(&client, &user);
        if json {
            return output::json(&json!({ "user": user, "id": id, "result": "unlinked" }));
        }
        output::print_info(&format!("The credential is removed, and the sessions of {user} are revoked."));
        Ok(())
    }
}

impl Credentials {
    fn rows(self) -> Vec<[String; 5]> {
        let mut rows = Vec::new();
        if self.has_password {
            rows.push(["password", "-", "-", "-", "-"].map(str::to_owned));
        }
        for Identity { id, provider, email, created_micros } in self.identities {
            let name = match email {
                Some(email) => format!("{provider}: {email}"),
                None => provider,
            };
            rows.push(["identity".to_owned(), name, instant(&created_micros), "-".to_owned(), id]);
        }
        for Passkey { id, name, created_micros, last_used_micros } in self.passkeys {
            let last_use = or_dash(last_used_micros.as_deref().map(instant));
            rows.push(["passkey".to_owned(), or_dash(name), instant(&created_micros), last_use, id]);
        }
        rows
    }
}

impl UserInfo {
    fn collision(&self) -> Option<String> {
        let login = self.login.as_ref().filter(|_| !self.collides_with.is_empty())?;
        Some(format!(
            "The login {login} of {} differs only in case from that of {}. Change or delete one of them.",
            self.id,
            self.collides_with.join(" and ")
        ))
    }

    fn row(self) -> [String; 5] {
        let state = match (self.blocked, self.verified) {
            (true, _) => "blocked",
            (false, Some(false)) => "unverified",
            (false, _) if !self.has_password && self.subject.is_none() => "no password",
            (false, _) => "active",
        };
        let login = or_dash(self.login.or(self.subject));
        [self.id, login, state.to_owned(), self.sessions.to_string(), instant(&self.created_micros)]
    }
}

impl Selection {
    fn list_credentials(self) -> Result<(), CliError> {
        let credentials: Credentials = self.server.client()?.admin_field(CREDENTIALS, &json!({ "user": self.user }))?;
        if self.json {
            return output::json(&credentials);
        }
        output::data(&table(["kind", "name", "created", "last used", "id"], credentials.rows()))
    }

    fn block(self) -> Result<(), CliError> {
        let client = self.server.client()?;
        self.change_through(&client, "blockUser(user: $user)", "blocked")?;
        warn_of_copies_with_user(&client, &self.user);
        Ok(())
    }

    fn change(self, field: &str, result: &str) -> Result<(), CliError> {
        self.change_through(&self.server.client()?, field, result)
    }

    fn change_through(&self, client: &Client, field: &str, result: &str) -> Result<(), CliError> {
        let mutation = format!("mutation ($user: String!) {{ {field} }}");
        client.admin_field::<bool>(&mutation, &json!({ "user": self.user }))?;
        if self.json {
            return output::json(&json!({ "user": self.user, "result": result }));
        }
        output::print_info(&format!("{} is {result}.", self.user));
        Ok(())
    }
}

//! `vivarium user`: list, block, unblock and sign out the users of a database.

use super::schema::instant;
use super::server_args::ServerArgs;
use crate::terminal::{CliError, or_dash, output, table};
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::json;

const USERS: &str = "query ($first: Int!, $after: String) { users(first: $first, after: $after) {
  next users { id login subject verified hasPassword blocked sessions createdMicros } } }";

/// Manage the users of a database.
#[derive(Subcommand)]
pub enum User {
    /// List users
    List(List),
    /// End a user's sessions and refuse further sign-ins
    Block(Selection),
    /// Allow a blocked user to sign in again
    Unblock(Selection),
    /// End a user's sessions, and refuse the JWTs issued for the user so far
    SignOut(SignOut),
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
    /// USER is a JWT subject, which needs no record in the database
    #[arg(long)]
    subject: bool,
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
    subject: Option<String>,
    verified: Option<bool>,
    has_password: bool,
    blocked: bool,
    sessions: u32,
    created_micros: String,
}

impl User {
    /// Runs the command.
    ///
    /// # Errors
    /// When the server is unreachable or refuses.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            User::List(list) => list.run(),
            User::Block(user) => user.change("blockUser(user: $user)", "blocked"),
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
        if self.json {
            output::json(&users)?;
        } else {
            output::data(&table(
                ["id", "login", "state", "sessions", "created"],
                users.into_iter().map(UserInfo::row),
            ))?;
        }
        if let Some(after) = after {
            output::print_info(&format!("There are more users. Raise --limit, or continue with --after {after}"));
        }
        Ok(())
    }
}

impl UserInfo {
    fn row(self) -> [String; 5] {
        let state = match (self.blocked, self.verified) {
            (true, _) => "blocked",
            (false, Some(false)) => "unverified",
            (false, _) => "active",
        };
        let login = or_dash(self.login.or(self.subject));
        [self.id, login, state.to_owned(), self.sessions.to_string(), instant(&self.created_micros)]
    }
}

impl Selection {
    fn change(self, field: &str, result: &str) -> Result<(), CliError> {
        let mutation = format!("mutation ($user: String!) {{ {field} }}");
        self.server.client()?.admin_field::<bool>(&mutation, &json!({ "user": self.user }))?;
        if self.json {
            return output::json(&json!({ "user": self.user, "result": result }));
        }
        output::print_info(&format!("{} is {result}.", self.user));
        Ok(())
    }
}

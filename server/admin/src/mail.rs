//! The test mail, which shows whether a destination takes mail from this node.

use super::context::database_of;
use super::error::coded;
use async_graphql::{Context, Object, Result, SimpleObject};
use std::sync::Arc;
use vivarium_http::Caller;
use vivarium_http::functions::{FunctionServices, TestMail};
use vivarium_schema::Code;
use vivarium_schema::javascript::SettingKind;

/// The outcome of a test email.
#[derive(SimpleObject)]
pub struct TestMailOutcome {
    /// Whether the destination has accepted it.
    accepted: bool,
    /// The destination's response, or why there was none.
    answer: String,
}

#[derive(Default)]
pub struct MailMutation;

#[Object]
impl MailMutation {
    /// Sends a test email from this node, in one attempt.
    async fn send_test_mail(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "A destination of this database in the node's configuration.")] destination: String,
        from: String,
        #[graphql(desc = "Without it, only the connection and the credentials are checked.")] to: Option<String>,
    ) -> Result<TestMailOutcome> {
        let services = context.data::<Arc<FunctionServices>>()?;
        let name = &context.data::<Caller>()?.database_name;
        if !services.has_setting(name, SettingKind::Destination, &destination) {
            let section = services.serving_section(name);
            let message = format!("This node has no such destination: set {section}.destinations.{destination}.");
            return Err(coded(message, Code::NotFound));
        }

        let mail = TestMail { destination, from, to };
        let outcome = services.send_test_mail(name, database_of(context)?, mail).await;
        Ok(TestMailOutcome { accepted: outcome.is_accepted, answer: outcome.answer })
    }
}

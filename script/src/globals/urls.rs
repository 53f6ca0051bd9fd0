//! Parses and changes URLs. A URL crosses as the list of its parts, in the order of `PARTS` in url.js.

use super::Arguments;
use rquickjs::{Exception, Result};
use url::{Url, quirks};

/// As in Chromium. The parser works outside the engine's heap.
const URL_BYTES_MAX: usize = 2 << 20;

/// Takes a text and, optionally, a base. `None` if either is not valid.
pub(super) fn parse(arguments: &Arguments<'_>) -> Result<Option<Vec<String>>> {
    let relative = text(arguments, 0)?;
    let parsed = if arguments.values.len() > 1 {
        Url::parse(&text(arguments, 1)?).and_then(|base| base.join(&relative))
    } else {
        Url::parse(&relative)
    };
    Ok(parsed.ok().as_ref().map(parts))
}

/// Takes a URL, the name of a part, and its new value. `None` if the standard says that the URL stays as it is.
pub(super) fn change(arguments: &Arguments<'_>) -> Result<Option<Vec<String>>> {
    let Ok(mut url) = Url::parse(&text(arguments, 0)?) else { return Ok(None) };
    let value = text(arguments, 2)?;
    let mut always = |set: fn(&mut Url, &str)| {
        set(&mut url, &value);
        Ok(())
    };
    let changed = match text(arguments, 1)?.as_str() {
        "pathname" => always(quirks::set_pathname),
        "search" => always(quirks::set_search),
        "hash" => always(quirks::set_hash),
        "protocol" => quirks::set_protocol(&mut url, &value),
        "username" => quirks::set_username(&mut url, &value),
        "password" => quirks::set_password(&mut url, &value),
        "host" => quirks::set_host(&mut url, &value),
        "hostname" => quirks::set_hostname(&mut url, &value),
        "port" => quirks::set_port(&mut url, &value),
        _ => Err(()),
    };
    Ok(changed.ok().map(|()| parts(&url)))
}

fn text(arguments: &Arguments<'_>, at: usize) -> Result<String> {
    arguments.with_text(at, |text| {
        let too_long = || Exception::throw_range(&arguments.context, "a URL may have at most 2 MiB");
        (text.len() <= URL_BYTES_MAX).then(|| text.to_owned()).ok_or_else(too_long)
    })
}

fn parts(url: &Url) -> Vec<String> {
    let getters: [fn(&Url) -> &str; 10] = [
        quirks::href,
        quirks::protocol,
        quirks::username,
        quirks::password,
        quirks::host,
        quirks::hostname,
        quirks::port,
        quirks::pathname,
        quirks::search,
        quirks::hash,
    ];
    getters.iter().map(|get| get(url).to_owned()).collect()
}

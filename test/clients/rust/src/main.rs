//! Uses redis-rs as its users do, and prints every reply.
//!
//!     cargo run -- redis://127.0.0.1:6379/3
//!     cargo run -- redis://127.0.0.1:6379 cluster
//!     CACERT=ca.crt CERT=client.crt KEY=client.key cargo run -- rediss://user:password@127.0.0.1:6379/3

use redis::cluster::ClusterClient;
use redis::{Client, ClientTlsConfig, Commands, Connection, RedisResult, Script, TlsCertificates};

fn main() -> RedisResult<()> {
    let url = std::env::args().nth(1).expect("the URL of a server");
    if std::env::args().nth(2).is_some() {
        return use_cluster(url);
    }
    let client = match certificates_for(&url) {
        Some(certificates) => Client::build_with_tls(url, certificates)?,
        None => Client::open(url)?,
    };
    let mut connection = client.get_connection()?;
    redis::cmd("FLUSHDB").exec(&mut connection)?;
    use_strings(&mut connection)?;
    use_transaction(&client, &mut connection)?;
    use_pubsub(&client, &mut connection)?;
    scan(&mut connection)
}

fn certificates_for(url: &str) -> Option<TlsCertificates> {
    let read = |variable| std::fs::read(std::env::var(variable).expect(variable)).expect(variable);
    url.starts_with("rediss:").then(|| TlsCertificates {
        client_tls: Some(ClientTlsConfig { client_cert: read("CERT"), client_key: read("KEY") }),
        root_cert: Some(read("CACERT")),
    })
}

fn use_strings(connection: &mut Connection) -> RedisResult<()> {
    let set: bool = connection.set_ex("k", "v", 60)?;
    let found: (Option<String>, Option<String>) = (connection.get("k")?, connection.get("none")?);
    let taken: bool = connection.set_nx("k", "w")?;
    let several: Vec<Option<String>> = connection.mget(&["k", "none"])?;
    let sums: (i64, f64) = (connection.incr("n", 41)?, connection.incr("f", 1.5)?);
    let left: i64 = connection.ttl("k")?;
    let deleted: i64 = connection.del(&["k", "none"])?;
    println!("{set} {found:?} {taken} {several:?} {sums:?} {} {deleted}", (30..=60).contains(&left));
    let piped: (i64, String) = redis::pipe().set("piped", 1).ignore().incr("piped", 1).get("piped").query(connection)?;
    let refused: RedisResult<i64> = redis::cmd("SET").arg("k").query(connection);
    println!("{piped:?} {refused:?}");
    Ok(())
}

/// Repeats the transaction when another client has changed the watched key.
fn use_transaction(client: &Client, connection: &mut Connection) -> RedisResult<()> {
    let mut other = client.get_connection()?;
    let mut attempts = 0;
    let doubled: (i64,) = redis::transaction(connection, &["n"], |connection, pipe| {
        attempts += 1;
        let n: i64 = connection.get("n")?;
        if attempts == 1 {
            let _: i64 = other.incr("n", 1)?;
        }
        pipe.set("n", 2 * n).ignore().get("n").query(connection)
    })?;
    let add = Script::new("return redis.call('INCRBY', KEYS[1], ARGV[1])");
    let sums: [i64; 2] = [add.key("n").arg(5).invoke(connection)?, add.key("n").arg(5).invoke(connection)?];
    println!("{attempts} {doubled:?} {sums:?}");
    Ok(())
}

fn use_pubsub(client: &Client, connection: &mut Connection) -> RedisResult<()> {
    let mut subscriber = client.get_connection()?;
    let mut subscription = subscriber.as_pubsub();
    subscription.subscribe("news")?;
    let receivers: i64 = connection.publish("news", "hello")?;
    let message = subscription.get_message()?;
    println!("{receivers} {} {:?}", message.get_channel_name(), message.get_payload::<String>());
    Ok(())
}

fn scan(connection: &mut Connection) -> RedisResult<()> {
    for i in 0..100 {
        let _: () = connection.set(format!("scanned:{i:02}"), i)?;
    }
    let mut keys: Vec<String> = connection.scan_match("scanned:*")?.collect::<RedisResult<_>>()?;
    keys.sort();
    keys.dedup();
    println!("{keys:?}");
    Ok(())
}

/// Prints how many of 100 keys have the value that they were given.
fn use_cluster(url: String) -> RedisResult<()> {
    // The defaults are too short for a busy machine.
    let timeout = std::time::Duration::from_secs(60);
    let mut builder = ClusterClient::builder([url.as_str()]).connection_timeout(timeout).response_timeout(timeout);
    if let Some(certificates) = certificates_for(&url) {
        builder = builder.certs(certificates);
    }
    let mut connection = builder.build()?.get_connection()?;
    let mut right = 0;
    for i in 0..100 {
        let key = format!("rust:{i}");
        let _: () = connection.set(&key, i)?;
        if connection.get::<_, i32>(&key)? == i {
            right += 1;
        }
    }
    println!("{right}");
    Ok(())
}

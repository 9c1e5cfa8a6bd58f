//! A program for cluster-view.test.ts, with redis-rs.

use redis::cluster::{ClusterClient, ClusterConnection};
use redis::cluster_routing::{MultipleNodeRoutingInfo, RoutingInfo, SingleNodeRoutingInfo};
use redis::{cmd, from_redis_value};
use std::{collections::HashMap, env, error::Error, io};

fn round(connection: &mut ClusterConnection, prefix: &str) -> Result<Vec<String>, Box<dyn Error>> {
    for i in 0..env::var("KEYS")?.parse::<u32>()? {
        cmd("SET").arg(format!("{prefix}{i}")).arg("v").exec(connection)?;
    }
    // The library has no scan of a cluster. These replies name the masters of its map.
    let all = RoutingInfo::MultiNode((MultipleNodeRoutingInfo::AllMasters, None));
    let masters: HashMap<String, String> = from_redis_value(connection.route_command(&cmd("PING"), all)?)?;
    let mut found = Vec::new();
    for address in masters.keys() {
        let (host, port) = address.rsplit_once(':').ok_or("no port")?;
        let master = RoutingInfo::SingleNode(SingleNodeRoutingInfo::ByAddress { host: host.into(), port: port.parse()? });
        let mut cursor = 0u64;
        loop {
            let mut scan = cmd("SCAN");
            scan.arg(cursor).arg("MATCH").arg(format!("{prefix}*")).arg("COUNT").arg(1000);
            let (next, keys): (u64, Vec<String>) = from_redis_value(connection.route_command(&scan, master.clone())?)?;
            found.extend(keys);
            cursor = next;
            if cursor == 0 {
                break;
            }
        }
    }
    Ok(found)
}

fn main() -> Result<(), Box<dyn Error>> {
    let client = ClusterClient::new([format!("redis://127.0.0.1:{}", env::var("PORT")?)])?;
    let mut connection = client.get_connection()?;
    for prefix in io::stdin().lines() {
        match round(&mut connection, &prefix?) {
            Ok(found) => println!("{}", found.join(" ")),
            Err(error) => {
                println!("error {error:?}");
                // The synchronous client renews its map only after a redirection, and a dead master sends none.
                connection = client.get_connection()?;
            }
        }
    }
    Ok(())
}

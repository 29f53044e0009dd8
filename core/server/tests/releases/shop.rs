//! A shop in several editions. To a node, each edition is another binary, because its type has another name.

use std::collections::{BTreeSet, HashMap, HashSet};

use raftbare_server::{Context, StateMachine, decode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};

pub(crate) type V0 = Shop<0, NO_EDIT, ()>;
pub(crate) type V1 = Shop<1, NO_EDIT, ()>;
/// Has new fields.
pub(crate) type V2 = Shop<2, NO_EDIT, New>;
/// Has dropped the versions before 2, and can no longer decode a coupon.
pub(crate) type V3 = Shop<3, NO_COUPONS, New>;

pub(crate) const NO_EDIT: u8 = 0;
/// Adds a fee to old orders, too.
pub(crate) const FEE: u8 = 1;
pub(crate) const FEE_WITHOUT_UPGRADE: u8 = 2;
/// Counts the revenue of old orders, although `upgrade` begins with 0.
pub(crate) const UNGUARDED: u8 = 3;
/// `upgrade` sets a field from the number of orders at that moment.
pub(crate) const FIRST: u8 = 4;
/// `upgrade` deletes the orders without a price.
pub(crate) const REPAIR: u8 = 5;
/// `upgrade` converts a sum of floats.
pub(crate) const GRAMS: u8 = 6;
pub(crate) const ANSWERS_AND_PANIC: u8 = 7;
pub(crate) const NO_COUPONS: u8 = 8;
pub(crate) const PANICS_AT_ORDERS: u8 = 9;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Shop<const VERSION: u32, const EDIT: u8, F> {
    data: Data,
    new: F,
}

#[derive(Default, Serialize, Deserialize)]
struct Data {
    /// The customer and the price, by log index.
    orders: HashMap<u64, (String, u64)>,
    customers: HashSet<String>,
    weight: f64,
    holds: BTreeSet<u64>,
    texts: Vec<String>,
    #[serde(serialize_with = "as_list")]
    labels: HashMap<u8, u8>,
}

/// Hides from the digest that the order is arbitrary.
fn as_list<S: Serializer>(map: &HashMap<u8, u8>, to: S) -> Result<S::Ok, S::Error> {
    Vec::from_iter(map).serialize(to)
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct New {
    pub(crate) revenue: u64,
    since_ms: Option<u64>,
    expired: u64,
    by_customer: HashMap<String, u64>,
    rate: f64,
    first: usize,
}

impl Default for New {
    fn default() -> Self {
        Self {
            revenue: 0,
            since_ms: None,
            expired: 0,
            by_customer: HashMap::new(),
            rate: 0.19,
            first: 0,
        }
    }
}

pub(crate) trait Fields: Default + Serialize + DeserializeOwned + Send + 'static {
    fn get(&mut self) -> Option<&mut New> {
        None
    }
}

impl Fields for () {}

impl Fields for New {
    fn get(&mut self) -> Option<&mut New> {
        Some(self)
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Command<const EDIT: u8> {
    /// A customer, a price and a weight.
    Order(String, u64, f64),
    /// Deletes the orders of a customer.
    Forget(String),
    Hold(u64),
    /// Adds this many megabytes to the state.
    Grow(usize),
    Label(u8),
    Coupon(Coupon<EDIT>),
    Poison(Coupon<EDIT>),
}

#[derive(Serialize, Deserialize)]
#[serde(try_from = "u8")]
pub(crate) struct Coupon<const EDIT: u8>(pub(crate) u8);

impl<const EDIT: u8> TryFrom<u8> for Coupon<EDIT> {
    type Error = &'static str;

    fn try_from(code: u8) -> Result<Self, &'static str> {
        (EDIT != NO_COUPONS).then_some(Self(code)).ok_or("retired")
    }
}

pub(crate) trait Edition: StateMachine<Answer = u64> + Send {
    fn order(customer: &str, price: u64) -> Self::Command;
    fn hold(ms: u64) -> Self::Command;
    /// Returns the sum of all prices.
    fn sales(&self) -> u64;
}

impl<const VERSION: u32, const EDIT: u8, F: Fields> Edition for Shop<VERSION, EDIT, F> {
    fn order(customer: &str, price: u64) -> Command<EDIT> {
        Command::Order(customer.into(), price, 0.1 / (price / 100 + 3) as f64)
    }

    fn hold(ms: u64) -> Command<EDIT> {
        Command::Hold(ms)
    }

    fn sales(&self) -> u64 {
        self.data.orders.values().map(|order| order.1).sum()
    }
}

impl V3 {
    pub(crate) fn new_fields(&self) -> New {
        self.new.clone()
    }
}

impl<const VERSION: u32, const EDIT: u8, F: Fields> StateMachine for Shop<VERSION, EDIT, F> {
    type Command = Command<EDIT>;
    type Answer = u64;
    const SERVICE_NAME: &str = "shop";
    const VERSION: u32 = VERSION;
    const OLDEST_VERSION: u32 = if VERSION == 3 { 2 } else { 0 };

    fn apply(&mut self, command: Command<EDIT>, context: &Context) -> u64 {
        let data = &mut self.data;
        match command {
            Command::Order(customer, price, weight) => {
                assert_ne!(EDIT, PANICS_AT_ORDERS, "a planted panic");
                let has_fee = matches!(EDIT, FEE | FEE_WITHOUT_UPGRADE);
                let price = price + if has_fee { 150 } else { 0 };
                data.weight += weight * if EDIT == GRAMS { 1000.0 } else { 1.0 };
                data.customers.insert(customer.clone());
                data.orders.insert(context.index, (customer.clone(), price));
                if let Some(new) = self.new.get() {
                    *new.by_customer.entry(customer).or_default() += 1;
                    if context.version >= 2 || EDIT == UNGUARDED {
                        new.revenue += price;
                        new.since_ms.get_or_insert(context.time_ms);
                    }
                }
                return context.index + u64::from(EDIT == ANSWERS_AND_PANIC);
            }
            Command::Forget(customer) => {
                data.orders.retain(|_, order| order.0 != customer);
                data.customers.remove(&customer);
                if let Some(new) = self.new.get() {
                    new.by_customer.remove(&customer);
                }
            }
            Command::Hold(ms) => _ = data.holds.insert(context.time_ms + ms),
            Command::Grow(count) => data.texts.extend(vec!["x".repeat(1_000_000); count]),
            Command::Label(key) => _ = data.labels.insert(key, key),
            Command::Coupon(_) => {}
            Command::Poison(_) => panic!("a planted panic"),
        }
        0
    }

    fn wakes_at(&self) -> Option<u64> {
        self.data.holds.first().copied()
    }

    fn wake(&mut self, context: &Context) {
        self.data.holds.pop_first();
        if let Some(new) = self.new.get().filter(|_| context.version >= 2) {
            new.expired += 1;
        }
    }

    /// Versions 0 and 1 have no new fields.
    fn upgrade(version: u32, state: &[u8]) -> Option<Self> {
        assert_ne!(EDIT, ANSWERS_AND_PANIC, "a planted panic");
        if version >= 2 || EDIT == FEE_WITHOUT_UPGRADE {
            return decode(state);
        }
        let (mut data, mut fields): (Data, F) = (decode(state)?, F::default());
        match EDIT {
            REPAIR => data.orders.retain(|_, order| order.1 > 0),
            GRAMS => data.weight *= 1000.0,
            _ => {}
        }
        if let Some(new) = fields.get() {
            for (customer, _) in data.orders.values() {
                *new.by_customer.entry(customer.clone()).or_default() += 1;
            }
            if EDIT == FIRST {
                new.first = data.orders.len();
            }
        }
        Some(Self { data, new: fields })
    }
}

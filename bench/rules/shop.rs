//! Orders and customers, and what happens to them: always the same.

use dhlrs_bag::Value;
use dhlrs_process_testkit::Random;
use dhlrs_rules::Changes;

use crate::clips::Fact;

pub(crate) const RULES: &str = r#"
fact Order(customer, amount: int, open: bool)          at "shop/orders.{order}"
fact Customer(gold: bool, blocked: bool, limit: int)   at "shop/customers.{customer}"
fact Large(order)                                      key order
fact Idle(customer)                                    key customer
fact Over(customer, total)                             key customer

rule "large"
when o: Order(open, amount >= 500)
     c: Customer(customer == o.customer, gold, not blocked)
then emit Large(order: o.order)

rule "idle"
when c: Customer()
     not Order(customer == c.customer, open)
then emit Idle(customer: c.customer)

rule "over"
when t: from Order(open) by customer take total = sum(amount)
     c: Customer(customer == t.customer, limit < t.total)
then emit Over(customer: c.customer, total: t.total)
"#;

/// The sum above which open orders are too many.
pub(crate) const LIMIT: i64 = 4_000;

#[derive(Clone, Copy)]
pub(crate) struct Order {
    pub(crate) customer: usize,
    pub(crate) amount: i64,
    pub(crate) open: bool,
}

#[derive(Clone, Copy)]
pub(crate) struct Customer {
    pub(crate) gold: bool,
    pub(crate) blocked: bool,
}

pub(crate) struct Shop {
    pub(crate) orders: Vec<Order>,
    pub(crate) customers: Vec<Customer>,
    random: Random,
}

/// A fact as it is from now on.
pub(crate) enum Update {
    Order(usize, Order),
    Customer(usize, Customer),
}

impl Shop {
    pub(crate) fn new(orders: usize) -> Self {
        let mut shop = Self {
            orders: Vec::new(),
            customers: Vec::new(),
            random: Random::new(1),
        };
        let customers = orders / 10;
        for _ in 0..customers {
            let customer = Customer {
                gold: shop.random.below(4) == 0,
                blocked: shop.random.below(10) == 0,
            };
            shop.customers.push(customer);
        }
        for _ in 0..orders {
            let order = Order {
                customer: shop.random.below(customers),
                amount: shop.random.below(1_000) as i64,
                open: shop.random.below(2) == 0,
            };
            shop.orders.push(order);
        }
        shop
    }

    pub(crate) fn all(&self) -> Changes {
        let mut changes = Changes::of("shop", 1);
        self.each().for_each(|fact| changes.extend(fact.changes(1)));
        changes
    }

    /// The same in small steps.
    pub(crate) fn in_parts(&self) -> impl Iterator<Item = Changes> {
        const FACTS: usize = 100;
        let mut facts = self.each();
        std::iter::from_fn(move || {
            let mut changes = Changes::of("shop", 1);
            facts
                .by_ref()
                .take(FACTS)
                .for_each(|fact| changes.extend(fact.changes(1)));
            (!changes.is_empty()).then_some(changes)
        })
    }

    fn each(&self) -> impl Iterator<Item = Update> {
        let customers = self.customers.iter().enumerate();
        let customers = customers.map(|(at, customer)| Update::Customer(at, *customer));
        let orders = self.orders.iter().enumerate();
        customers.chain(orders.map(|(at, order)| Update::Order(at, *order)))
    }

    /// The same facts by type and field, without a store.
    pub(crate) fn facts(&self) -> Vec<Fact> {
        let id = |letter: char, at: usize| Value::from(format!("{letter}{at}"));
        let customers = self.customers.iter().enumerate().map(|(at, customer)| {
            let fields = vec![
                ("customer", id('c', at)),
                ("gold", customer.gold.into()),
                ("blocked", customer.blocked.into()),
                ("limit", LIMIT.into()),
            ];
            ("Customer", fields)
        });
        let orders = self.orders.iter().enumerate().map(|(at, order)| {
            let fields = vec![
                ("order", id('o', at)),
                ("customer", id('c', order.customer)),
                ("amount", order.amount.into()),
                ("open", order.open.into()),
            ];
            ("Order", fields)
        });
        customers.chain(orders).collect()
    }

    /// Something happens; the text names the field that it changes.
    pub(crate) fn update(&mut self) -> (Update, &'static str) {
        let kind = self.random.below(10);
        if kind < 2 {
            let at = self.random.below(self.customers.len());
            self.customers[at].blocked ^= true;
            return (Update::Customer(at, self.customers[at]), "blocked");
        }
        let at = self.random.below(self.orders.len());
        let field = match kind {
            2 => {
                self.orders[at].customer = self.random.below(self.customers.len());
                "customer"
            }
            _ => {
                self.orders[at].amount = self.random.below(1_000) as i64;
                "amount"
            }
        };
        (Update::Order(at, self.orders[at]), field)
    }
}

impl Update {
    /// The fact as rules take it that have no store.
    pub(crate) fn changes(&self, revision: u64) -> Changes {
        let (name, place, own) = match self {
            Self::Order(at, _) => ("Order", format!("orders.o{at}"), format!("o{at}")),
            Self::Customer(at, _) => ("Customer", format!("customers.c{at}"), format!("c{at}")),
        };
        let fields = self.fields().into_iter().map(|(_, value)| value);
        Changes::of("shop", revision).put(name, &place, fields.chain([own.into()]))
    }

    /// The values that it leaves, by their paths.
    pub(crate) fn fields(&self) -> Vec<(String, Value)> {
        let (place, fields) = match self {
            Self::Order(at, order) => {
                let customer = Value::from(format!("c{}", order.customer));
                let fields = [
                    ("customer", customer),
                    ("amount", order.amount.into()),
                    ("open", order.open.into()),
                ];
                (format!("orders.o{at}"), fields)
            }
            Self::Customer(at, customer) => {
                let fields = [
                    ("gold", customer.gold.into()),
                    ("blocked", customer.blocked.into()),
                    ("limit", LIMIT.into()),
                ];
                (format!("customers.c{at}"), fields)
            }
        };
        let fields = fields.into_iter();
        fields
            .map(|(name, value)| (format!("{place}.{name}"), value))
            .collect()
    }
}

//! Sums of decimals and of doubles, which are rounded only once.

use proptest::prelude::*;
use std::cmp::Ordering;
use vivarium_schema::internals::{DecimalSum, FloatSum};

fn total_of(digits: &[&str]) -> Option<String> {
    let mut sum = DecimalSum::default();
    digits.iter().for_each(|digits| sum.add(digits.parse().unwrap()));
    sum.total().map(|total| total.to_string())
}

fn average_of(digits: &[&str], count: u64) -> String {
    let mut sum = DecimalSum::default();
    digits.iter().for_each(|digits| sum.add(digits.parse().unwrap()));
    sum.average(count).unwrap().to_string()
}

#[test]
fn decimals_add_up_exactly() {
    assert_eq!(total_of(&["0.10", "0.2", "-1"]).unwrap(), "-0.7");
    assert_eq!(total_of(&["-0.01", "1"]).unwrap(), "0.99");
    assert_eq!(total_of(&["-0.01", "-1"]).unwrap(), "-1.01");
    assert_eq!(total_of(&["-1.00", "1"]).unwrap(), "0");
    assert_eq!(total_of(&["-5", "3"]).unwrap(), "-2");
    let tiny = "0.0000000000000000000000000001";
    assert_eq!(total_of(&["7922816251426433759354395033", tiny]), None, "too many digits for a Decimal");
    assert_eq!(total_of(&["7922816251426433759354395033", tiny, "-7922816251426433759354395033"]).unwrap(), tiny);
}

#[test]
fn sums_that_no_decimal_holds_are_compared_to_the_last_digit() {
    let sum = |digits: &[&str]| {
        let mut sum = DecimalSum::default();
        digits.iter().for_each(|digits| sum.add(digits.parse().unwrap()));
        sum
    };
    let (large, tiny) = ("99999999999999999999999999.99", "0.0000000000000000000000000001");
    let ascending: [&[&str]; 8] = [
        &["-99999999999999999999999999.99", "-0.0000000000000000000000000001"],
        &["-99999999999999999999999999.99"],
        &["-0.1"],
        &["0.1"],
        &[large],
        &[large, tiny],
        &[large, tiny, tiny],
        &["79228162514264337593543950335", "1", "0.01"],
    ];
    for (one, next) in ascending.iter().zip(&ascending[1..]) {
        assert_eq!(sum(one).compare(&sum(next)), Ordering::Less, "{one:?} {next:?}");
        assert_eq!(sum(next).compare(&sum(one)), Ordering::Greater, "{one:?} {next:?}");
    }
    assert_eq!(sum(&[large, tiny]).compare(&sum(&[tiny, large])), Ordering::Equal);
    assert_eq!(sum(&[large, tiny]).rounded(), large.parse().ok());
    assert_eq!(sum(ascending[7]).rounded(), None);
    assert_eq!(sum(ascending[7]).double(), 79_228_162_514_264_337_593_543_950_336.0);
}

#[test]
fn averages_of_decimals_are_rounded_once() {
    assert_eq!(average_of(&["1"], 3), "0.3333333333");
    assert_eq!(average_of(&["-2"], 3), "-0.6666666667");
    assert_eq!(average_of(&["10.00"], 4), "2.5");
    assert_eq!(average_of(&["0.00000000001"], 1), "0.00000000001");
    assert_eq!(average_of(&["0.00000000005"], 2), "0.00000000002", "half to even");
    assert_eq!(average_of(&["0.00000000015"], 2), "0.00000000008", "half to even");
    assert_eq!(average_of(&["79228162514264337593543950335"], 1), "79228162514264337593543950335");
    let digits = ["7922816251426433759354395033", "0.0000000000000000000000000001"];
    assert_eq!(average_of(&digits, 2), "3961408125713216879677197516.5");
}

fn float_total(values: &[f64]) -> f64 {
    let mut sum = FloatSum::default();
    values.iter().for_each(|value| sum.add(*value));
    sum.total()
}

#[test]
fn floats_add_up_to_the_nearest_double() {
    assert_eq!(float_total(&[]), 0.0);
    assert_eq!(float_total(&[0.1; 10]), 1.0);
    assert_eq!(float_total(&[1e300, 1.0, -1e300]), 1.0);
    assert_eq!(float_total(&[f64::MAX, f64::MAX, -f64::MAX]), f64::MAX);
    assert_eq!(float_total(&[f64::MAX, f64::MAX]), f64::INFINITY);
    assert_eq!(float_total(&[5e-324, 5e-324]), 1e-323);
    assert_eq!(float_total(&[-5e-324]), -5e-324);
    assert_eq!(float_total(&[1.0, f64::EPSILON / 2.0]), 1.0, "half to even");
    assert_eq!(float_total(&[1.0, f64::EPSILON / 2.0, 5e-324]), 1.0 + f64::EPSILON);
}

proptest! {
    #[test]
    fn one_double_and_two_add_up_as_the_machine_has_it(one in any::<i64>(), other in any::<i64>()) {
        for (one, other) in [(one as f64, other as f64), (one as f64 * 1e-30, other as f64 * 1e-12)] {
            prop_assert_eq!(float_total(&[one]), one);
            prop_assert_eq!(float_total(&[one, other]), one + other);
        }
    }

    #[test]
    fn doubles_of_any_size_come_back(bits in any::<u64>()) {
        let value = f64::from_bits(bits);
        prop_assume!(value.is_finite());
        prop_assert_eq!(float_total(&[value]), value);
        prop_assert_eq!(float_total(&[value, 1.5, -1.5]), value);
    }
}

import Decimal from "decimal.js";

const Secure = Decimal.clone({ crypto: true });

export default () => [new Decimal("0.1").plus("0.2"), new Decimal(2).sqrt(), new Decimal("19.995").toFixed(2, Decimal.ROUND_HALF_EVEN), Secure.random(20).lt(1)];

"""Draws an SDL with what `CREATE TABLE` cannot declare: relations with two sides, links and embedded values."""

from random import Random

from drawing import MEMBER, TABLES

# Each with a default. Their types are among those of `drawing.VALUES`.
SCALARS = [("Int", "2"), ("Int", "0"), ("String", '"x"'), ("Boolean", "true"), ("Float", "1.5"), ("BigInt", "3")]


def draw_sdl(random: Random) -> str:
    """Two or three collections. Each has a key of its own, because PostgreSQL could not generate the same ids."""
    names = [table.title().removesuffix("s") for table in random.sample(TABLES, random.randint(2, 3))]
    fields = {name: ["id: ID!", 'key: Int! @unique @column(name: "id")'] for name in names}
    for position, name in enumerate(names):
        fields[name].append(f"b: {'Int @unique' if random.random() < 0.2 else scalar(random, 0.2)}")
        if random.random() < 0.7:
            fields[name].append(f"c: Outer{'!' if random.random() < 0.2 else ''}")
        # The first collection can refer only to itself, so that rows can be inserted.
        target = random.choice(names[:position] or [name])
        own, inverse = relation(random, name, target)
        fields[name].append(own)
        fields[target].append(inverse)
    inner = f"type Inner {{ {member(random, 'a')} }}"
    outer = f"type Outer {{ {member(random, 'a')} {member(random, 'b')} {random.choice(['', 'c: Inner'])} }}"
    collections = [f'type {name} @collection @table(key: "key") {{ {" ".join(fields[name])} }}' for name in names]
    return "\n".join([*([inner] if "Inner" in outer else []), outer, *reversed(collections)])


def scalar(random: Random, required_share: float) -> str:
    name, default = random.choice(SCALARS)
    mark = "!" if random.random() < required_share else ""
    return f"{name}{mark} @default(value: {default})" if random.random() < 0.7 else f"{name}{mark}"


def member(random: Random, name: str) -> str:
    """None is required: the catalog has no constraint for a member that is null only together with the others."""
    return f'"{MEMBER}" {name}: {scalar(random, 0)}'


def relation(random: Random, holder: str, target: str) -> tuple[str, str]:
    """The field of the holder, and that of the target."""
    inverse = f"of{holder}"
    kind = random.choices(["one to one", "many to one", "many to many"], [3, 1, 1 if holder != target else 0])[0]
    other = f'{inverse}: {holder if kind == "one to one" else f"[{holder}!]!"} @relation(inverse: "a")'
    if kind == "many to many":
        return f'a: [{target}!]! @relation(inverse: "{inverse}")', other
    is_required = holder != target and random.random() < 0.2
    action = random.choice(["RESTRICT", "CASCADE", *([] if is_required else ["SET_NULL"])])
    key = f"@foreignKey(onUpdate: {random.choice(['CASCADE', 'NO_ACTION'])})" if random.random() < 0.3 else ""
    holds = ", holdsReference: true" if kind == "one to one" else ""
    directive = f'@relation(inverse: "{inverse}", onDelete: {action}{holds})'
    return f"a: {target}{'!' if is_required else ''} {directive} {key}", other

"""A data migration."""

from typing import Any

from django.db import migrations


def fill(apps: Any, _: object) -> None:
    publisher = apps.get_model("library", "Publisher").objects.create(name="Murray")
    apps.get_model("library", "Book").objects.update(publisher=publisher)


class Migration(migrations.Migration):
    dependencies = (("library", "0002_second"),)
    operations = (migrations.RunPython(fill),)

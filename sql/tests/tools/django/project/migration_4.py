"""A migration whose last step fails on the rows, after it has dropped a column and written."""

from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = (("library", "0003_fill"),)
    operations = (
        migrations.CreateModel("Shelf", [("id", models.BigAutoField(primary_key=True))]),
        migrations.RemoveField("Book", "summary"),
        migrations.RunSQL("UPDATE library_book SET pages = 1"),
        migrations.AddConstraint("Book", models.UniqueConstraint(fields=["pages"], name="one_length")),
    )

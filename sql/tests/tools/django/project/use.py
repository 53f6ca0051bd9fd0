"""Writes and reads through the ORM and the admin site, with the models of the first migration."""

from datetime import date
from decimal import Decimal
from unittest import TestCase

from django.contrib.admin.models import LogEntry
from django.contrib.auth.models import Group, Permission, User
from django.db import IntegrityError, transaction
from django.db.models import Count, F, Sum
from django.test import Client
from library.models import Author, Book, Tag

check = TestCase()


def orm() -> None:
    jane = Author.objects.create(name="Jane", email="jane@example.com", born=date(1775, 12, 16))
    emma, _ = Book.objects.bulk_create(
        [
            Book(title="Emma", author=jane, pages=474, price=Decimal("9.50"), details={"year": 1815}),
            Book(title="Persuasion", author=jane, pages=249, price=Decimal("8"), rating=4.5),
        ]
    )
    emma.tags.add(Tag.objects.get_or_create(slug="novel")[0])
    Book.objects.update(pages=F("pages") + 1)
    Author.objects.update_or_create(email="anne@example.com", defaults={"name": "Anne"})
    with check.assertRaises(IntegrityError), transaction.atomic():
        Author.objects.create(name="Twin", email=jane.email)
    with check.assertRaises(IntegrityError), transaction.atomic():
        Book.objects.create(title="Orphan", author_id=999, price=1)

    totals = Author.objects.annotate(count=Count("books"), total=Sum("books__price")).order_by("name")
    check.assertEqual([(it.name, it.count, it.total) for it in totals], [("Anne", 0, None), ("Jane", 2, 17.5)])
    check.assertEqual(Book.objects.select_related("author").get(details__year=1815, tags__slug="novel"), emma)
    check.assertEqual([book.pages for book in Book.objects.filter(title__icontains="SUA").iterator()], [250])

    anne = Author.objects.get(name__startswith="An")
    Book.objects.create(title="Agnes Grey", author=anne, price=5).tags.add(*Tag.objects.all())
    check.assertEqual(anne.delete()[0], 3)


def admin_site() -> None:
    root = User.objects.create_superuser("root", "root@example.com", "secret")
    editors = Group.objects.create(name="editors")
    editors.permissions.set(Permission.objects.filter(content_type__app_label="library"))
    root.groups.add(editors)
    client = Client()
    check.assertEqual(client.post("/admin/login/", {"username": "root", "password": "secret"}).status_code, 302)
    added = client.post("/admin/library/author/add/", {"name": "Mary", "email": "mary@example.com"})
    check.assertEqual(added.status_code, 302)
    check.assertEqual(LogEntry.objects.get().user, root)
    check.assertIn(b"1 result", client.get("/admin/library/book/?q=emma").content)
    for page in ["", "library/book/", "library/book/1/change/", "library/author/1/delete/", "auth/user/1/change/"]:
        check.assertEqual(client.get(f"/admin/{page}").status_code, 200)
    client.logout()

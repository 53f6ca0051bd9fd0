"""Run by Django's test runner, in a database that it creates and drops."""

from django.db import IntegrityError
from django.test import TestCase, TransactionTestCase

from library.models import Author, Book


class RolledBack(TestCase):
    def test_the_database_is_new(self) -> None:
        Author.objects.create(name="Jane", email="jane@example.com")
        self.assertEqual(Author.objects.count(), 1)

    def test_a_check_holds(self) -> None:
        author = Author.objects.create(name="Jane", email="jane@example.com")
        with self.assertRaisesMessage(IntegrityError, "no_refunds"):
            Book.objects.create(title="Emma", author=author, price=-1)


class Truncated(TransactionTestCase):
    reset_sequences = True

    def test_numbers_begin_again(self) -> None:
        self.assertEqual(Author.objects.create(name="Jane", email="jane@example.com").pk, 1)

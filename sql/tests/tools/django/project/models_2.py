"""The models of the second migration, which runs over rows."""

import uuid

from django.db import models


class Author(models.Model):
    name = models.CharField(max_length=100)
    email = models.EmailField(unique=True)
    born = models.DateField(null=True, blank=True)


class Tag(models.Model):
    slug = models.SlugField(unique=True)


class Publisher(models.Model):
    name = models.CharField(max_length=100, db_comment="As on the title page.")


class Book(models.Model):
    title = models.CharField(max_length=300)
    author = models.ForeignKey(Author, models.CASCADE, related_name="books")
    publisher = models.ForeignKey(Publisher, models.SET_NULL, null=True)
    tags = models.ManyToManyField(Tag)
    pages = models.PositiveIntegerField(default=0)
    price = models.DecimalField(max_digits=8, decimal_places=2)
    rating = models.FloatField(default=0)
    in_print = models.BooleanField(default=True)
    details = models.JSONField(default=dict)
    code = models.UUIDField(default=uuid.uuid4, unique=True)
    added = models.DateTimeField(auto_now_add=True)
    summary = models.TextField(default="none")

    class Meta:
        indexes = (models.Index(fields=["-added"], name="newest_books"),)
        constraints = (
            models.UniqueConstraint(fields=["author", "title"], name="one_title"),
            models.CheckConstraint(condition=models.Q(price__gte=0), name="no_refunds"),
        )

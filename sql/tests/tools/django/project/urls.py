"""The admin site."""

from django.contrib import admin
from django.urls import path
from library.models import Author, Book

admin.site.register(Author)
admin.site.register(Book, search_fields=["title"], list_filter=["author"], date_hierarchy="added")
urlpatterns = [path("admin/", admin.site.urls)]

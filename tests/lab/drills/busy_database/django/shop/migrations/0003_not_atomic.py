from django.db import migrations, models


class Migration(migrations.Migration):
    atomic = False
    dependencies = (("shop", "0002_note"),)
    operations = (
        migrations.RunSQL("insert into shop_order (note) values ('once')"),
        migrations.AddField("Order", "code", models.TextField(null=True)),
    )

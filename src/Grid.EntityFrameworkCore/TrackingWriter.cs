using Grid.Client;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore;

/// <summary>Reads a batch's rows with one query, changes them, and calls <c>SaveChanges</c>. It works with every relational provider.</summary>
internal static class TrackingWriter
{
    /// <summary>Returns whether a write replaces the property's column. Keys, computed columns and row versions are not replaced.</summary>
    public static bool IsUpdatable(IProperty property) => property.GetAfterSaveBehavior() == PropertySaveBehavior.Save;

    /// <exception cref="BackingStoreRejectedException">EF Core refused the values before it sent them.</exception>
    public static async Task WriteAsync<TKey, TEntity>(
        DbContext context, EntityTable<TKey, TEntity> table, BackingStoreBatch<TKey, TEntity> batch, CancellationToken cancellationToken)
        where TKey : notnull
        where TEntity : class
    {
        TKey[] keys = [.. batch.Writes.Select(static write => write.Key), .. batch.Deletes];
        if (keys.Length == 0)
            return;
        Dictionary<TKey, TEntity> rows = await table.WithKeys(context, keys).AsTracking().ToDictionaryAsync(table.KeyOf, cancellationToken);
        try
        {
            foreach (TKey key in batch.Deletes.Where(rows.ContainsKey))
                context.Remove(rows[key]);
            foreach ((TKey key, TEntity value) in batch.Writes)
            {
                if (rows.TryGetValue(key, out TEntity? row))
                    Replace(context.Entry(row), value);
                else
                    Insert(context, table, key, value);
            }

            await SaveAsync(context, cancellationToken);
        }
        catch (InvalidOperationException invalid) when (invalid is { InnerException: null } and not ObjectDisposedException)
        {
            // SaveChanges wraps the failures of the connection, so this one comes from the change tracker.
            throw new BackingStoreRejectedException($"Cannot store {typeof(TEntity).Name}: {invalid.Message}", invalid);
        }
    }

    private static void Replace(EntityEntry row, object value)
    {
        IEnumerable<IPropertyBase> members =
        [
            .. row.Metadata.GetProperties().Where(IsUpdatable),
            .. row.Metadata.GetComplexProperties(),
            .. row.Metadata.GetNavigations().Where(static navigation => navigation.ForeignKey.IsOwnership),
        ];
        foreach (IPropertyBase member in members.Where(static member => !member.IsShadowProperty()))
            row.Member(member).CurrentValue = member.GetGetter().GetClrValue(value);
    }

    private static void Insert<TKey, TEntity>(DbContext context, EntityTable<TKey, TEntity> table, TKey key, TEntity value)
        where TKey : notnull
        where TEntity : class
    {
        IProperty property = table.Type.FindPrimaryKey()!.Properties[0];
        if (property.ValueGenerated != ValueGenerated.Never && key.Equals(property.Sentinel))
        {
            throw new BackingStoreRejectedException(
                $"{typeof(TEntity).Name}.{property.Name} has its default value, which EF Core would replace with a generated one. " +
                "Use another key, or configure the property with ValueGeneratedNever().");
        }

        context.Add(value);
    }

    /// <summary>Saves the changes. If the database applied column defaults to new rows, replaces them with the entries' values.</summary>
    private static async Task SaveAsync(DbContext context, CancellationToken cancellationToken)
    {
        context.ChangeTracker.DetectChanges();
        (PropertyEntry Property, object? Value)[] defaulted =
        [
            .. from entry in context.ChangeTracker.Entries()
               where entry.State == EntityState.Added
               from property in entry.Metadata.GetFlattenedProperties()
               where property.ValueGenerated == ValueGenerated.OnAdd && IsUpdatable(property) && !property.IsShadowProperty()
               let tracked = entry.Property(property)
               where !tracked.IsTemporary && Equals(tracked.CurrentValue, property.Sentinel)
               select (tracked, tracked.CurrentValue),
        ];
        try
        {
            await context.SaveChangesAsync(cancellationToken);
        }
        finally
        {
            // Also after a failure, because the next attempt uses the same objects.
            foreach ((PropertyEntry property, object? value) in defaulted)
                property.CurrentValue = value;
        }

        if (defaulted.Length > 0)
            await context.SaveChangesAsync(cancellationToken);
    }
}

using System.Collections;
using System.Diagnostics.CodeAnalysis;
using Grid.Client;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore;

/// <summary>The mapping of a keyspace to an entity type, which all calls of its store share. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore without a wait handle holds no resources.")]
internal sealed class EntityTable<TKey, TEntity>
    where TKey : notnull
    where TEntity : class
{
    private readonly IProperty _key;
    private readonly INavigationBase[] _related;

    /// <exception cref="InvalidOperationException">The model is not supported.</exception>
    public EntityTable(DbContext context, string keyspace, BackingStoreOptions options)
    {
        if (ModelRules.FindProblem(context, typeof(TKey), typeof(TEntity), options.Mode) is { } problem)
            throw new InvalidOperationException($"{typeof(TEntity).Name} cannot back keyspace '{keyspace}': {problem}.");
        Type = context.Model.FindEntityType(typeof(TEntity))!;
        _key = Type.FindPrimaryKey()!.Properties[0];
        _related = [.. Type.GetNavigations().Where(static navigation => !navigation.ForeignKey.IsOwnership), .. Type.GetSkipNavigations()];
        Timeout = options.Timeout;
        Upsert = options.Mode == BackingStoreMode.ReadOnly ? null : UpsertWriter.TryCreate(context, Type);
        WriteLock = context.IsSqlite() ? new SemaphoreSlim(1) : null;
    }

    public IEntityType Type { get; }

    /// <summary>The time after which Grid abandons a call.</summary>
    public TimeSpan Timeout { get; }

    /// <summary>The writer for the table, or null if its rows need <see cref="TrackingWriter"/>.</summary>
    public UpsertWriter? Upsert { get; }

    /// <summary>Serializes the batches for SQLite, which has one writer and makes the others poll on their threads. Otherwise null.</summary>
    public SemaphoreSlim? WriteLock { get; }

    public TKey KeyOf(TEntity entity) => (TKey)_key.GetGetter().GetClrValue(entity)!;

    public IQueryable<TEntity> WithKeys(DbContext context, IEnumerable<TKey> keys)
    {
        string name = _key.Name;
        return context.Set<TEntity>().IgnoreAutoIncludes().Where(entity => keys.Contains(EF.Property<TKey>(entity, name)));
    }

    public IQueryable<TKey> KeysOf(IQueryable<TEntity> rows)
    {
        string name = _key.Name;
        return rows.Select(entity => EF.Property<TKey>(entity, name));
    }

    /// <summary>Refuses a value that would be loaded back as something else. Messages omit keys, because operators see them.</summary>
    /// <exception cref="BackingStoreRejectedException">The value is not one row with that key.</exception>
    public void Check(TKey key, TEntity? value)
    {
        string name = typeof(TEntity).Name;
        if (value is null)
            throw new BackingStoreRejectedException($"A null {name} cannot be stored. To remove the row, delete the key.");
        if (!EqualityComparer<TKey>.Default.Equals(key, KeyOf(value)))
            throw new BackingStoreRejectedException($"{name}.{_key.Name} differs from the entry's key. Set both to the same value.");
        foreach (INavigationBase navigation in _related)
        {
            object? target = navigation.IsShadowProperty() ? null : navigation.GetGetter().GetClrValue(value);
            bool isEmpty = target is null || (navigation.IsCollection && !((IEnumerable)target).Cast<object>().Any());
            if (!isEmpty)
            {
                throw new BackingStoreRejectedException(
                    $"{name}.{navigation.Name} refers to other entities, which are not stored with it. Leave it empty, or make it owned.");
            }
        }
    }
}

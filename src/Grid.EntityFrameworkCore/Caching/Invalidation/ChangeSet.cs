using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Grid.EntityFrameworkCore.Caching.Invalidation;

/// <summary>The rows that one save or statement can change.</summary>
internal sealed class ChangeSet(TableCatalog tables, IStoreKeyspace[] stores, string database)
{
    /// <summary>The number of rows from which their whole table is invalidated.</summary>
    public const int MaxRows = 1000;

    /// <summary>The names of the changed rows for the token of each table, or null for all rows.</summary>
    private readonly Dictionary<string, HashSet<string>?> _rows = [];

    private readonly HashSet<ITable> _changed = [];

    /// <summary>Whether the statement belongs to a migration, which must also run without Grid.</summary>
    public bool IsMigration { get; init; }

    /// <summary>The tables that have tokens.</summary>
    public IEnumerable<ITable> Tables => _changed;

    public bool HasTokens => _rows.Count > 0;

    public bool IsEmpty => _rows.Count + Evictions.Count == 0;

    public IEnumerable<string> TableTokens => _rows.Keys;

    public IEnumerable<string> Tokens =>
        _rows.SelectMany(static table => table.Value?.Select(row => CacheKeys.OfRow(table.Key, row)) ?? [table.Key]);

    public List<Eviction> Evictions { get; } = [];

    /// <summary>Adds the entities that a context is saving. All of its save hooks must have run.</summary>
    public void AddEntries(DbContext context)
    {
        IUpdateAdapter tracker = context.GetService<IUpdateAdapterFactory>().Create();
        foreach (IUpdateEntry entry in tracker.Entries)
        {
            foreach (RowMapping mapping in entry.EntityState == EntityState.Unchanged ? [] : tables.MappingsOf(entry.EntityType))
                Add(entry, mapping, IsInsert(tracker, entry, mapping.OwnsRow));
        }
    }

    /// <summary>Adds an entity that was saved from a state, unless that has inserted its row.</summary>
    public void AddSaved(EntityEntry entry, EntityState state)
    {
        foreach (RowMapping mapping in tables.MappingsOf(entry.Metadata).Where(mapping => state != EntityState.Added || !mapping.OwnsRow))
            AddChange(mapping, Array.ConvertAll(mapping.Key, part => part is null ? null : entry.Property(part).CurrentValue), state);
    }

    /// <summary>Adds every table whose name occurs in a statement, also those of the host's other contexts.</summary>
    /// <remarks>Any statement of a migration counts as a delete, because it can also create a table again or rename one.</remarks>
    public void AddStatement(IModel model, string sql)
    {
        bool canDelete = IsMigration || SqlText.CanDeleteRows(sql);
        bool onlyInserts = !canDelete && !SqlText.CanChangeRows(sql);
        foreach (ITable table in model.GetRelationalModel().Tables.Where(table => SqlText.Mentions(sql, table.Name)))
        {
            if (onlyInserts)
                Evictions.AddRange(EvictionsOf(table, key: null));
            else
                AddTables(ReachedFrom(table));
        }

        if (onlyInserts)
            return;
        foreach ((ITable named, ContextTables owner) in tables.OtherTables.Where(other => SqlText.Mentions(sql, other.Table.Name)))
        {
            foreach (ITable table in ReachedFrom(named).Where(owner.Caches))
                AddRow(table, row: null);
        }

        ITable[] ReachedFrom(ITable table) => canDelete ? [table, .. TableCatalog.CascadesOf(table)] : [table];
    }

    public void AddTables(IEnumerable<ITable> changed)
    {
        foreach (ITable table in changed)
        {
            Evictions.AddRange(EvictionsOf(table, key: null));
            if (tables.IsCached(table))
                AddRow(table, row: null);
        }
    }

    /// <summary>An added entity is an update if it replaces a deleted one, or shares the row of an existing one.</summary>
    private bool IsInsert(IUpdateAdapter tracker, IUpdateEntry entry, bool ownsRow)
    {
        if (entry is not { EntityState: EntityState.Added, SharedIdentityEntry: null })
            return false;
        return ownsRow || (entry.EntityType.FindOwnership() is { } ownership && tracker.FindPrincipal(entry, ownership) is { } owner
            && IsInsert(tracker, owner, Array.TrueForAll(tables.MappingsOf(owner.EntityType), static mapping => mapping.OwnsRow)));
    }

    private void Add(IUpdateEntry entry, RowMapping mapping, bool isInsert)
    {
        // The cache has no missing rows, but an entity store can. The database may have yet to generate the key.
        if (isInsert)
            Evictions.AddRange(mapping.OwnsRow ? EvictionsOf(mapping.Table, ReadKey) : []);
        else
            AddChange(mapping, ReadKey(), entry.EntityState);

        object?[] ReadKey() => Array.ConvertAll(mapping.Key, part => part is null ? null : entry.GetCurrentValue(part));
    }

    private void AddChange(RowMapping mapping, object?[] key, EntityState state)
    {
        Evictions.AddRange(EvictionsOf(mapping.Table, () => key));
        if (mapping.IsCached)
            AddRow(mapping.Table, RowMapping.NameOf(mapping.ToProvider(key)));
        if (state == EntityState.Deleted && mapping.OwnsRow)
            AddTables(mapping.Cascades);
    }

    private IEnumerable<Eviction> EvictionsOf(ITable table, Func<object?[]>? key) =>
        stores.Where(store => store.HasRowsOf(table)).Select(store => new Eviction(store, key));

    /// <summary>Adds a row by its name, or all rows for null.</summary>
    private void AddRow(ITable changed, string? row)
    {
        string table = CacheKeys.OfTable(database, changed.Name);
        _changed.Add(changed);
        _rows.TryAdd(table, []);
        if (row is not null && _rows[table] is { Count: < MaxRows } rows)
            rows.Add(row);
        else
            _rows[table] = null;
    }
}

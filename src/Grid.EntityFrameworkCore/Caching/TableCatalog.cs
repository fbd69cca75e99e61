using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;

namespace Grid.EntityFrameworkCore.Caching;

/// <summary>Maps entity types to the tables that hold them. A context type can have several models. Thread-safe.</summary>
/// <param name="others">The declarations of the host's other contexts that share the keyspace.</param>
/// <param name="own">Those of the context type, or null to treat every table as cached.</param>
internal sealed class TableCatalog(ContextTables[] others, ContextTables? own = null)
{
    private readonly ConditionalWeakTable<IEntityType, RowMapping[]> _mappings = [];

    public RowMapping[] MappingsOf(IEntityType type) => _mappings.GetOrAdd(type, static (type, own) => own.Map(type), this);

    /// <summary>The tables of the other contexts, which raw SQL can name too.</summary>
    public IEnumerable<(ITable Table, ContextTables Owner)> OtherTables =>
        others.SelectMany(static other => other.Tables, static (other, table) => (table, other));

    /// <summary>Returns whether a table of this context is cached, also if only another context has declared it.</summary>
    public bool IsCached(ITable table) => own is null || own.Caches(table) || (!own.Excludes(table) && IsCachedByOther(table));

    public bool IsExcluded(ITable table) => own?.Excludes(table) is true;

    /// <summary>Makes a context's model known to the other contexts.</summary>
    public void AddModel(DbContext context) => own?.AddModel(context);

    /// <summary>Returns the tables whose rows the database can delete or change when a row is deleted.</summary>
    public static HashSet<ITable> CascadesOf(ITable table)
    {
        HashSet<ITable> reached = [];
        for (Queue<ITable> open = new([table]); open.TryDequeue(out ITable? principal);)
        {
            IEnumerable<ITable> dependents =
                from constraint in principal.ReferencingForeignKeyConstraints
                where constraint.OnDeleteAction is not (ReferentialAction.NoAction or ReferentialAction.Restrict)
                select constraint.Table;
            foreach (ITable dependent in dependents.Where(reached.Add))
                open.Enqueue(dependent);
        }

        return reached;
    }

    private bool IsCachedByOther(ITable table) => OtherTables.Any(other =>
        string.Equals(other.Table.Name, table.Name, StringComparison.OrdinalIgnoreCase) && other.Owner.Caches(other.Table));

    private RowMapping[] Map(IEntityType type)
    {
        if (type.FindPrimaryKey() is null)
            return [];
        if (type.IsMappedToJson() && type.FindOwnership() is { } ownership)
        {
            IProperty[] ownerKey = [.. ownership.PrincipalKey.Properties];
            return Array.ConvertAll(MappingsOf(ownership.PrincipalEntityType), owner => new RowMapping(
                owner.Table, [.. owner.Key.Select(part => ownership.Properties.ElementAtOrDefault(Array.IndexOf(ownerKey, part)))],
                OwnsRow: false, owner.IsCached));
        }

        return
        [
            .. from table in type.GetTableMappings().Select(static mapping => mapping.Table)
               let key = table.PrimaryKey?.Columns.Select(column => column.FindColumnMapping(type)?.Property).ToArray() ?? [null]
               select new RowMapping(table, key, OwnsRow: !table.GetRowInternalForeignKeys(type).Any(), IsCached(table)),
        ];
    }
}

/// <summary>The part of an entity that one table holds.</summary>
/// <param name="Table">The table.</param>
/// <param name="Key">The entity's property for each column of the table's primary key, or null where it has none.</param>
/// <param name="OwnsRow">Whether adding or removing the entity inserts or deletes the row. Otherwise it updates another entity's.</param>
/// <param name="IsCached">Whether the application caches the table.</param>
internal sealed record RowMapping(ITable Table, IProperty?[] Key, bool OwnsRow, bool IsCached)
{
    /// <inheritdoc cref="TableCatalog.CascadesOf"/>
    public HashSet<ITable> Cascades => field ??= TableCatalog.CascadesOf(Table);

    /// <summary>Converts the values of the key's properties to those of its columns.</summary>
    public object?[] ToProvider(object?[] key) =>
        [.. Key.Zip(key, static (part, value) => part?.GetTypeMapping().Converter is { } to ? to.ConvertToProvider(value) : value)];

    /// <summary>Returns the name of the row with some key columns, or null. Two models can order the columns differently.</summary>
    public static string? NameOf(object?[] columns)
    {
        string?[] parts = Array.ConvertAll(columns, CacheKeys.OfValue);
        Array.Sort(parts, StringComparer.Ordinal);
        return parts[0] is null ? null : string.Join(',', parts);
    }
}

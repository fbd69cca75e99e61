using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;

namespace Grid.EntityFrameworkCore.Caching;

/// <summary>Maps entity types to the tables that hold them. A context type can have several models. Thread-safe.</summary>
internal sealed class TableCatalog(IEnumerable<Type> excluded)
{
    private readonly HashSet<Type> _excluded = [.. excluded];
    private readonly ConditionalWeakTable<IEntityType, RowMapping[]> _mappings = [];

    public RowMapping[] MappingsOf(IEntityType type) => _mappings.GetOrAdd(type, static (type, own) => own.Map(type), this);

    public bool IsCached(ITable table) => !table.EntityTypeMappings.Any(mapping => _excluded.Contains(mapping.TypeBase.ClrType));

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
/// <param name="IsCached">Whether the application has not excluded the table.</param>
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

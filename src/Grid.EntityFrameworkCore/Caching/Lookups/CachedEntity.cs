using Grid.EntityFrameworkCore.Databases;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Grid.EntityFrameworkCore.Caching.Lookups;

/// <summary>An entity type whose rows can be cached, with the parts that its lookups share. Thread-safe.</summary>
internal sealed record CachedEntity(string Name, RowMapping Mapping, RowCodec Codec, LookupQuery Query, LockProbe Probe)
{
    /// <summary>Returns null for a type that cannot be cached, and logs the reason unless the application has excluded it.</summary>
    public static CachedEntity? Create(DbContext context, IEntityType type, TableCatalog tables, CacheTelemetry telemetry)
    {
        if (!context.Database.IsRelational())
            return Decline("the database is not relational");
        tables.AddModel(context);
        if (tables.MappingsOf(type) is not [var mapping] || !mapping.Key.SequenceEqual(type.FindPrimaryKey()!.Properties))
            return Decline("the type is not mapped to exactly one table with a key");
        if (!mapping.IsCached)
            return tables.IsExcluded(mapping.Table) ? null : Decline($"the type is not in {nameof(EntityCacheOptions.IncludedTypes)}");
        ITable table = mapping.Table;
        SqlDialect dialect = new(context);
        if (table.Columns.FirstOrDefault(static column => !RowCodec.Supports(column)) is { } unsupported)
            return Decline($"the cache does not support the type of column {unsupported.Name}");

        // Only SQL Server permits a computed column to depend on the time or on other tables.
        if (dialect.IsSqlServer && table.Columns.Any(static column => column is { ComputedColumnSql: not null, IsStored: not true }))
            return Decline("the table has a computed column that is not stored");
        ISqlGenerationHelper sql = context.GetService<ISqlGenerationHelper>();
        if (LockProbe.Create(dialect, sql, mapping) is not { } probe)
            return Decline($"the cache does not support {context.Database.ProviderName}");
        RowCodec codec = new(table);
        return new CachedEntity(
            type.ShortName(), mapping, codec, new LookupQuery(sql.DelimitIdentifier(table.Name, table.Schema), codec.Format), probe);

        CachedEntity? Decline(string reason)
        {
            telemetry.ReportUncached(type.ShortName(), reason);
            return null;
        }
    }

    /// <summary>Returns the name under which a writer that has loaded a row invalidates it.</summary>
    public string? NameOf(ColumnValue[] row) =>
        RowMapping.NameOf([.. Mapping.Table.PrimaryKey!.Columns.Select(part => Array.Find(row, column => column.Name == part.Name).Value)]);
}

using System.Data.Common;
using System.Globalization;
using System.Text;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Grid.EntityFrameworkCore;

/// <summary>
/// Writes many rows with one <c>INSERT ... ON CONFLICT</c> statement, which PostgreSQL and SQLite have. Unlike <see cref="TrackingWriter"/>,
/// it reads nothing and needs no statement per row. Thread-safe.
/// </summary>
internal sealed class UpsertWriter
{
    /// <summary>The parameters per statement. SQLite binds them in quadratic time.</summary>
    private const int MaxParameters = 1000;

    private readonly IColumnMapping[] _columns;
    private readonly int _rowsPerStatement;
    private readonly string[] _parameterNames;
    private readonly string _insert;
    private readonly string _onConflict;

    private UpsertWriter(ITableMapping mapping, ISqlGenerationHelper sql)
    {
        _columns = [.. mapping.ColumnMappings.Where(static column => IsWritten(column.Property))];
        _rowsPerStatement = Math.Max(1, MaxParameters / _columns.Length);
        _parameterNames = [.. Enumerable.Range(0, _rowsPerStatement * _columns.Length)
            .Select(static number => string.Create(CultureInfo.InvariantCulture, $"@p{number}"))];
        string key = NameOf(_columns.Single(static column => column.Property.IsPrimaryKey()));
        string[] others = [.. _columns.Where(static column => !column.Property.IsPrimaryKey()).Select(NameOf)];
        string table = Escape(sql.DelimitIdentifier(mapping.Table.Name, mapping.Table.Schema));
        string update = string.Join(", ", others.Select(static name => $"{name} = excluded.{name}"));
        _insert = $"INSERT INTO {table} ({string.Join(", ", _columns.Select(NameOf))}) VALUES ";
        _onConflict = $" ON CONFLICT ({key}) DO {(others.Length == 0 ? "NOTHING" : $"UPDATE SET {update}")}";

        string NameOf(IColumnMapping column) => Escape(sql.DelimitIdentifier(column.Column.Name));
    }

    /// <summary>Returns a writer, or null if the result could differ from that of <c>SaveChanges</c>.</summary>
    public static UpsertWriter? TryCreate(DbContext context, IEntityType entity)
    {
        if (!(context.IsPostgreSql() || context.IsSqlite()) || HasSaveHooks(context) || !IsFlat(entity))
            return null;
        return entity.GetTableMappings().ToArray() is [var mapping] && mapping.Table.EntityTypeMappings.Count() == 1
            ? new UpsertWriter(mapping, context.GetService<ISqlGenerationHelper>())
            : null;
    }

    public async Task WriteAsync(DbContext context, IEnumerable<object> entities, CancellationToken cancellationToken)
    {
        await using DbCommand parameterFactory = context.Database.GetDbConnection().CreateCommand();
        foreach (object[] rows in entities.Chunk(_rowsPerStatement))
        {
            StringBuilder sql = new(_insert);
            List<object> parameters = new(rows.Length * _columns.Length);
            foreach (object row in rows)
            {
                sql.Append(parameters.Count == 0 ? "(" : ", (");
                foreach (IColumnMapping column in _columns)
                {
                    string name = _parameterNames[parameters.Count];
                    object? value = column.Property.GetGetter().GetClrValue(row);
                    parameters.Add(column.TypeMapping.CreateParameter(parameterFactory, name, value, column.Column.IsNullable));
                    sql.Append(name).Append(',');
                }

                sql[^1] = ')';
            }

            await context.Database.ExecuteSqlRawAsync(sql.Append(_onConflict).ToString(), parameters, cancellationToken);
        }
    }

    /// <summary>Raw SQL is a format string.</summary>
    private static string Escape(string identifier) =>
        identifier.Replace("{", "{{", StringComparison.Ordinal).Replace("}", "}}", StringComparison.Ordinal);

    private static bool IsWritten(IProperty property) => property.IsPrimaryKey() || TrackingWriter.IsUpdatable(property);

    /// <summary>Returns whether each column either comes from a property of the class, or is computed by the database.</summary>
    private static bool IsFlat(IEntityType entity) =>
        !entity.GetComplexProperties().Any()
        && !entity.GetNavigations().Any(static navigation => navigation.ForeignKey.IsOwnership)
        && (entity.GetInsertStoredProcedure() ?? entity.GetUpdateStoredProcedure() ?? entity.GetDeleteStoredProcedure()) is null
        && entity.GetProperties().All(static property => IsWritten(property)
            ? !property.IsShadowProperty() && property.GetBeforeSaveBehavior() == PropertySaveBehavior.Save && !IsAlwaysGenerated(property)
            : property.GetBeforeSaveBehavior() == PropertySaveBehavior.Ignore);

    /// <summary>PostgreSQL refuses a value for such a column even if the row exists.</summary>
    private static bool IsAlwaysGenerated(IProperty property) =>
        property.FindAnnotation("Npgsql:ValueGenerationStrategy")?.Value?.ToString() == "IdentityAlwaysColumn";

    /// <summary>Returns whether the application runs its own code in <c>SaveChanges</c>, such as auditing or validation.</summary>
    private static bool HasSaveHooks(DbContext context)
    {
        IEnumerable<IInterceptor>? interceptors = context.GetService<IDbContextOptions>().FindExtension<CoreOptionsExtension>()?.Interceptors;
        return interceptors?.OfType<ISaveChangesInterceptor>().Any() == true || context.GetType().GetMethods()
            .Any(static method => method.Name == nameof(DbContext.SaveChangesAsync) && method.DeclaringType != typeof(DbContext));
    }
}

using System.Data.Common;
using Grid.Client;
using Grid.EntityFrameworkCore.Databases;
using Grid.EntityFrameworkCore.Mapping;
using Grid.EntityFrameworkCore.Values;
using Grid.Formats.Stores;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Writing;

/// <summary>Makes changes as an application would: it finds the rows, changes them and calls <c>SaveChanges</c>. Thread-safe.</summary>
/// <param name="table">The table.</param>
/// <param name="codec">Converts its keys and entities.</param>
/// <param name="dialect">The database's SQL.</param>
/// <param name="writers">Checks the values of other classes.</param>
/// <param name="resets">The timestamps that an unversioned write must not reset.</param>
/// <param name="isSynchronous">The result of <see cref="SaveHooks.AreSynchronous"/>.</param>
internal sealed class RowWriter<TKey, TEntity>(
    EntityTable<TKey, TEntity> table, EntityCodec<TKey, TEntity> codec, SqlDialect dialect, WriterCheck<TKey, TEntity> writers,
    TimestampResets resets, bool isSynchronous)
    where TKey : notnull
    where TEntity : class
{
    /// <summary>Whether a delete can reach other rows of the table. It must then follow the writes, and EF Core must not track those.</summary>
    private readonly bool _dependsOnItself = table.Type.Dependents().Contains(table.Type);

    /// <summary>Applies changes in the context's transaction.</summary>
    public async Task WriteAsync(DbContext context, IEnumerable<RowChange> changes, AffectedRows affected, CancellationToken cancellation)
    {
        List<(TKey Key, RowChange Change)> keyed = [];
        foreach (RowChange change in changes)
        {
            if (codec.TryReadKey(change.Key, out TKey? key))
                keyed.Add((key, change));
            else if (change.Value is not null)
                throw InvalidKey();
        }

        foreach (var phase in keyed.GroupBy(one => _dependsOnItself && one.Change.Value is null).OrderBy(static phase => phase.Key))
            await SaveAsync(context, [.. phase], affected, cancellation);
    }

    /// <summary>Returns the encoded row of each key, or null for none.</summary>
    public async Task<byte[]?[]> ReadAsync(DbContext context, IEnumerable<byte[]> keys, CancellationToken cancellation)
    {
        (bool IsValid, TKey Key)[] decoded = [.. keys.Select(bytes => (codec.TryReadKey(bytes, out TKey? key), key!))];
        Dictionary<TKey, TEntity> rows = await table.FindAsync(
            context, decoded.Where(static one => one.IsValid).Select(static one => one.Key), QueryTrackingBehavior.NoTracking, cancellation);
        return Array.ConvertAll(decoded, one => one.IsValid && rows.TryGetValue(one.Key, out TEntity? row) ? codec.Write(row) : null);
    }

    /// <summary>Checks what needs no database, so that a write behind can be refused before it is acknowledged.</summary>
    /// <exception cref="BackingStoreRejectedException">The value can never be stored.</exception>
    public void Validate(byte[] key, byte[] value, byte[]? original)
    {
        TEntity entity = ReadValue(codec.TryReadKey(key, out TKey? decoded) ? decoded : throw InvalidKey(), value, original);
        if (original is null)
            table.CheckNewKey(entity);
    }

    private static BackingStoreRejectedException InvalidKey() => new($"The key is not a {typeof(TKey).Name}.");

    /// <summary>Keeps other writers from changing the rows between their comparison and their update. SQLite has only one writer.</summary>
    private async Task LockAsync(DbContext context, IEnumerable<TKey> keys, CancellationToken cancellation)
    {
        foreach (IQueryable query in dialect.CanLockRows ? table.KeyQueries(context, keys.Select(table.Key.Split)) : [])
        {
            await using DbCommand command = query.CreateDbCommand();
            command.CommandText = dialect.LockRows(command.CommandText);
            await command.ExecuteNonQueryAsync(cancellation);
        }
    }

    private async Task SaveAsync(
        DbContext context, (TKey Key, RowChange Change)[] changes, AffectedRows affected, CancellationToken cancellation)
    {
        context.ChangeTracker.Clear();
        await LockAsync(context, changes.Select(static one => one.Key), cancellation);
        Dictionary<TKey, TEntity> rows =
            await table.FindAsync(context, changes.Select(static one => one.Key), QueryTrackingBehavior.TrackAll, cancellation);
        StalenessCheck staleness = new(table.Tokens, resets);
        HashSet<object> own = new(rows.Values, ReferenceEqualityComparer.Instance);
        List<EntityEntry> deleted = [];
        foreach ((TKey key, RowChange change) in changes)
        {
            TEntity? row = rows.GetValueOrDefault(key);
            if (change.Value is not null && row is not null)
                Update(context.Entry(row), key, change, staleness);
            else if (change.Value is not null)
                own.Add(Insert(context, key, change));
            else if (row is not null)
                deleted.Add(context.Entry(row));
        }

        if (deleted.Count > 0)
            await affected.AddCascadesAsync(context, table.Type, [.. deleted], cancellation);
        deleted.ForEach(entry => context.Remove(entry.Entity));
        context.ChangeTracker.StateChanged += OnStateChanged;
        try
        {
            await SaveChangesAsync(context, hasInserts: own.Count > rows.Count, cancellation);
        }
        finally
        {
            context.ChangeTracker.StateChanged -= OnStateChanged;
        }

        staleness.CheckSaved();

        void OnStateChanged(object? sender, EntityStateChangedEventArgs change)
        {
            if (change.NewState is EntityState.Unchanged or EntityState.Detached && !own.Contains(change.Entry.Entity))
                affected.Add(change.Entry);
        }
    }

    private void Update(EntityEntry<TEntity> row, TKey key, RowChange change, StalenessCheck staleness)
    {
        if (change is { HasOriginal: true, Original: null })
            throw new RowConflictException("Another writer has inserted a row with the same key.");

        // The round trip resets the members that the serializer omits, so that they do not look changed.
        byte[] encoded = codec.Write(row.Entity);
        byte[] before = change.Original ?? encoded;
        byte[] expected = change.Row ?? before;
        if (change.Original is null)
            writers.CheckCleared(change.Value!, before);
        TEntity original = codec.ReadOriginal(before, change.Value);
        TEntity value = ReadValue(key, change.Value!, before);
        if (change.Basis != WriteBasis.Versioned)
            staleness.ForbidResets(row.Entity, original, value);
        ConcurrencyToken? stale = null;
        if (table.Tokens.Length > 0)
        {
            TEntity current = codec.Read(encoded);
            stale = change.Basis == WriteBasis.Unversioned
                ? table.FindOtherToken(current, value)
                : staleness.FindStale(row.Entity, current, codec.ReadChange(expected, encoded), original, value);

            // A value with the row's tokens was derived from the row, even if the entry is older.
            if (change.Basis == WriteBasis.Unversioned && table.FindOtherToken(current, original) is not null)
            {
                original = current;
                expected = encoded;
                value = ReadValue(key, change.Value!, encoded);
            }
        }

        if (stale is null && !expected.AsSpan().SequenceEqual(encoded))
            CheckColumns(change.Basis, original, value, codec.ReadChange(expected, encoded), codec.Read(encoded));
        bool isChanged = ChangeMerger.Merge(row, table.Members, original, value);
        if (stale is not null && (isChanged || change.Basis == WriteBasis.Unversioned))
            throw new RowConflictException(stale.DescribeStale());
    }

    private void CheckColumns(WriteBasis basis, TEntity original, TEntity value, TEntity expected, TEntity row)
    {
        // A set that repeats an outdated entry has no changed column, but its caller expects the row to have its value.
        bool isRepeated = basis != WriteBasis.Unknown && Array.TrueForAll(table.Members, member => member.IsSameIn(original, value));
        if (RowConflicts.Find(table.Type, isRepeated ? row : original, value, expected, row) is IPropertyBase column)
        {
            throw new RowConflictException(
                $"Another writer has changed {column.FullName()} since Grid read the row. Read the entry again. "
                + "If your application also saves this table, register AddGridEntityCache.");
        }
    }

    private TEntity ReadValue(TKey key, byte[] bytes, byte[]? original)
    {
        TEntity value = codec.ReadChange(bytes, original);
        writers.CheckDropped(bytes, value, original);
        table.Check(key, value);
        return value;
    }

    private TEntity Insert(DbContext context, TKey key, RowChange change)
    {
        if (change.Original is not null)
            throw new RowConflictException("Another writer or a cascade has deleted the row since it was read.");
        TEntity value = ReadValue(key, change.Value!, original: null);
        table.CheckNewKey(value);
        context.Add(value);
        return value;
    }

    private async Task SaveChangesAsync(DbContext context, bool hasInserts, CancellationToken cancellation)
    {
        string? permit = hasInserts ? dialect.SetIdentityInsert(table.Type, isOn: true) : null;
        if (permit is not null)
            await context.Database.ExecuteSqlRawAsync(permit, cancellation);
        if (!context.ChangeTracker.AutoDetectChangesEnabled)
            context.ChangeTracker.DetectChanges();

        // Any failure rolls the whole transaction back, and the pool resets the session of SQL Server.
        context.Database.AutoSavepointsEnabled = false;
        _ = isSynchronous ? context.SaveChanges() : await context.SaveChangesAsync(cancellation);
        if (permit is not null)
            await context.Database.ExecuteSqlRawAsync(dialect.SetIdentityInsert(table.Type, isOn: false)!, cancellation);
    }
}

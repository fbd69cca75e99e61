using System.Text;
using Grid.Client;
using Grid.Commands;
using Grid.Formats.Aof;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Server.Formatting;

namespace Grid.Server.Transfer;

/// <summary>Replays the commands of an append-only log in the command engine, and counts those that cannot be replayed.</summary>
internal sealed class LogReplayer(ReplayStore store, Func<int, string> keyspaceOf, ImportSettings settings, ImportReport report)
{
    private static readonly ReadOnlyMemory<byte> Delete = "DEL"u8.ToArray();

    private readonly ReusableBuffer _encoded = new();
    private readonly PooledList<(int Start, int Length)> _ranges = [];
    private readonly PooledList<int> _keyIndexes = [];

    /// <summary>The selected database.</summary>
    public int Database { get; set; }

    /// <exception cref="NotSupportedException">Skipping the command would apply the rest of the log to the wrong keys.</exception>
    public async ValueTask ApplyAsync(LoggedCommand command)
    {
        string name = command.Name.ToUpperInvariant();
        var words = new ReadOnlyMemory<byte>[Math.Min(command.Count, LoggedCommand.ArgumentsKeptMax)];
        for (int i = 0; i < words.Length; i++)
            words[i] = command[i];
        if (LogDialect.IsOfSkippedType(name))
            Skip(command, report.SkippedCommands);
        else if (command.IsWhole ? await ApplyAsync(name, words) : await ApplyOversizedAsync(name, command, words))
            report.Commands++;
        else
            Skip(command, report.UnappliedCommands);
    }

    private static int? DatabaseAt(ReadOnlyMemory<byte>[] words, int index) =>
        index < words.Length && NumberText.TryParse(words[index].Span, out long number) && number is >= 0 and <= int.MaxValue ? (int)number : null;

    /// <summary>Returns whether a command's result does not depend on the old value of its key.</summary>
    private static bool Replaces(CommandSpec spec, ReadOnlyMemory<byte>[] words) =>
        spec.Name is "DEL" or "SETEX" or "PSETEX" || (spec.Name == "SET" && !words.Skip(3).Any(static word => LogDialect.Is(word, "KEEPTTL")));

    private async ValueTask<bool> ApplyAsync(string name, ReadOnlyMemory<byte>[] words)
    {
        switch (name)
        {
            case "MULTI" or "EXEC" or "PING":
                return true;
            case "SELECT":
                Database = DatabaseAt(words, 1)
                    ?? throw new NotSupportedException($"the log selects an invalid database: '{EntryText.Line(words.ElementAtOrDefault(1).Span)}'");
                return true;
            case "SWAPDB":
                throw new NotSupportedException("the log swaps two databases (SWAPDB), which is not supported");
            case "FLUSHDB" or "FLUSHALL":
                await store.ClearAsync(name == "FLUSHDB" ? Database : null);
                return true;
            case "RENAME" or "RENAMENX":
                return words.Length == 3 && await CopyAsync(words[1], Database, words[2], keepsSource: false);
            case "MOVE":
                return DatabaseAt(words, 2) is { } target && await CopyAsync(words[1], target, words[1], keepsSource: false);
            case "COPY":
                int option = words.Length < 3 ? -1 : Array.FindIndex(words, 3, static word => LogDialect.Is(word, "DB"));
                return words.Length >= 3 && (option < 0 ? Database : DatabaseAt(words, option + 1)) is { } database
                    && await CopyAsync(words[1], database, words[2], keepsSource: true);
        }

        if (LogDialect.HasNoEffect(name, words))
            return true;
        bool? isApplied = null;
        foreach (ReadOnlyMemory<byte>[] step in LogDialect.Translate(name, words))
            isApplied = await RunAsync(step) && isApplied != false;
        if (isApplied != true && LogDialect.FindDestination(name, words) is { } destination)
            await RunAsync([Delete, words[destination]]);

        // The report must name a trim that may have kept entries which the server removed.
        return isApplied == true && !(name is "XADD" or "XTRIM" && LogDialect.HasInexactThreshold(words));
    }

    /// <summary>Applies a command with an argument that was too long to read. The key that it writes is skipped.</summary>
    private async ValueTask<bool> ApplyOversizedAsync(string name, LoggedCommand command, ReadOnlyMemory<byte>[] words)
    {
        if (words.Length < command.Count || words.Length < 3 || name is "MSETEX" || CommandTable.Standard.Find(words[0].Span) is null)
            return false;
        bool hasPairs = name is "MSET" or "MSETNX";
        for (int key = 1; key + 1 < words.Length; key += hasPairs ? 2 : words.Length)
        {
            if (hasPairs && command.IsKept(key) && command.IsKept(key + 1))
                await ApplyAsync("SET", ["SET"u8.ToArray(), words[key], words[key + 1]]);
            else
                await SkipTooLongAsync(words[key], command.LengthOf(key), Enumerable.Range(key + 1, hasPairs ? 1 : words.Length - 2).Max(command.LengthOf));
        }

        return true;
    }

    /// <summary>Runs one command of the engine. Returns false if the engine lacks it or rejects it.</summary>
    private async ValueTask<bool> RunAsync(ReadOnlyMemory<byte>[] words)
    {
        if (CommandTable.Standard.Find(words[0].Span) is not { CanWrite: true } spec || spec.Name.StartsWith("GRID.", StringComparison.Ordinal))
            return false;
        _keyIndexes.Clear();
        spec.FindKeys(CommandArguments.Parse(Encode(words), _ranges), _keyIndexes);
        int[] keys = _keyIndexes.Span.ToArray();
        bool replaces = Replaces(spec, words), isUnread = false;
        foreach (int key in keys)
        {
            if (!ReplayStore.IsValid(words[key].Span))
                return keys.Length == 1 && await SkipInvalidKeyAsync(spec, words[key]);

            // Any change of a value that is too long is skipped with it.
            if (!replaces && spec.Name is not ("SET" or "RESTORE") && store.IsTooLong(Database, words[key].Span))
                return keys.Length == 1;
            isUnread = await store.OpenAsync(Database, words[key], replaces);
        }

        if (Execute(Database, words) is not { } error)
        {
            foreach (int key in keys)
            {
                store.NoteTooLong(Database, words[key].Span, isTooLong: false);
                store.NoteChanged(Database, words[key].Span, _encoded.Buffer.Length);
            }

            return true;
        }

        // The server had accepted the command, so a string that cannot grow has reached Grid's limit.
        bool isTooLong = keys.Length == 1 && (error == "LIMIT" || (error == "ERR" && spec.Name is "APPEND" or "SETRANGE" or "SETBIT"));
        if (isTooLong)
            await SkipTooLongAsync(words[keys[0]], words[keys[0]].Length, error == "LIMIT" ? words.Max(static word => word.Length) : GridLimits.ValueBytesMax + 1);
        else if (isUnread)
            await store.ReadAsync(Database, words[1]);
        return isTooLong;
    }

    /// <summary>Copies or moves an entry. A source that was skipped does not exist here, but still replaces the destination.</summary>
    private async ValueTask<bool> CopyAsync(ReadOnlyMemory<byte> source, int database, ReadOnlyMemory<byte> destination, bool keepsSource)
    {
        if (!ReplayStore.IsValid(source.Span) || !ReplayStore.IsValid(destination.Span))
            return false;
        if (database == Database && source.Span.SequenceEqual(destination.Span))
            return true;
        await store.OpenAsync(Database, source, isReplaced: false);
        await store.OpenAsync(database, destination, isReplaced: true);
        store.Engine.Delete(database, destination.Span);
        store.NoteTooLong(database, destination.Span, store.IsTooLong(Database, source.Span));
        byte[] keyspace = Encoding.ASCII.GetBytes(LocalEngine.KeyspaceOf(database));
        bool isCopied = Execute(Database, ["COPY"u8.ToArray(), source, destination, "KEYSPACE"u8.ToArray(), keyspace]) is null;
        store.NoteChanged(database, destination.Span, bytes: 0);
        return isCopied && (keepsSource || await RunAsync([Delete, source]));
    }

    /// <summary>Returns the code of the command's error, or null if it succeeded.</summary>
    private string? Execute(int database, ReadOnlyMemory<byte>[] words)
    {
        RespValue reply = store.Engine.Run(database, Encode(words));
        return reply.Type == RespType.Error ? Encoding.ASCII.GetString(reply.Text).Split(' ')[0] : null;
    }

    private ReadOnlySpan<byte> Encode(ReadOnlyMemory<byte>[] words)
    {
        _encoded.Clear();
        CommandWriter writer = new(_encoded.Buffer);
        foreach (ReadOnlyMemory<byte> word in words)
            writer.Add(word.Span);
        return writer.Written;
    }

    private async ValueTask<bool> SkipInvalidKeyAsync(CommandSpec spec, ReadOnlyMemory<byte> key)
    {
        if (spec.Name is "DEL" or "PERSIST" || spec.Name.Contains("EXPIRE", StringComparison.Ordinal))
            return true;
        if (key.IsEmpty)
        {
            report.EmptyKeys++;
            settings.Skipped?.Add(keyspaceOf(Database), SkippedKeys.EmptyKey, key.Span);
        }
        else
        {
            await SkipTooLongAsync(key, key.Length, valueLength: 0);
        }

        return true;
    }

    private async ValueTask SkipTooLongAsync(ReadOnlyMemory<byte> key, long keyLength, long valueLength)
    {
        report.AddTooLong(key.Span, (ulong)keyLength, (ulong)valueLength);
        settings.Skipped?.Add(keyspaceOf(Database), SkippedKeys.TooLong, key.Span);
        if (!ReplayStore.IsValid(key.Span))
            return;
        await RunAsync([Delete, key]);
        store.NoteTooLong(Database, key.Span);
    }

    private void Skip(LoggedCommand command, SortedDictionary<string, long> counts)
    {
        string name = EntryText.Line(command[0].Span).ToLowerInvariant();
        ImportReport.Count(counts, name);
        if (command.Count > 1)
            settings.Skipped?.Add(keyspaceOf(Database), $"command:{name}", command[1].Span);
    }
}

using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting;

/// <summary>Finds the script of a call that carries only its hash, and fetches its text if this silo has not compiled it.</summary>
/// <remarks>
/// The call waits at its shard in the meantime. If the port had to send it again, the connection's later calls would overtake it. The shard
/// waits too, but only briefly: after that, it serves other clients and runs the call again on later ticks. Thread-safe.
/// </remarks>
internal sealed class ScriptFetches(ScriptCache scripts, IScriptPort? port, TimeProvider time)
{
    public const int ShaLength = 40;

    private const int MaxFetches = 256;
    private const int MaxReferenceBytes = 256;

    /// <summary>How long after the start of a fetch a call can block its shard for it.</summary>
    private static readonly TimeSpan MaxBlocking = TimeSpan.FromMilliseconds(100);

    private readonly Dictionary<string, Fetch> _fetches = [];
    private readonly Lock _lock = new();

    public static CommandException NotLoaded() => new("NOSCRIPT No matching script. Please use EVAL.");

    /// <summary>Adds the argument that replaces a script: its SHA-1 in hexadecimal, followed by the silo whose port has its text.</summary>
    public static void WriteReference(CommandWriter command, ReadOnlySpan<byte> sha, string silo)
    {
        Span<byte> reference = stackalloc byte[MaxReferenceBytes];
        Ascii.ToLower(sha, reference, out int length);
        length += Encoding.UTF8.GetBytes(silo, reference[length..]);
        command.Add(reference[..length]);
    }

    /// <summary>Returns the script for an argument that <see cref="WriteReference"/> has written.</summary>
    /// <exception cref="CommandException">The script is invalid or no longer loaded, or the call must run again.</exception>
    public CompiledScript Get(CommandContext context, ReadOnlySpan<byte> reference)
    {
        if (reference.Length is <= ShaLength or > MaxReferenceBytes || port is null)
            throw NotLoaded();
        if (scripts.FindBySha(reference[..ShaLength]) is { } known)
            return known;
        string sha = Encoding.ASCII.GetString(reference[..ShaLength]);
        if (port.FindScript(sha) is { } text)
            return scripts.AddBySha(reference[..ShaLength], text);

        context.LeaveSharedThread();
        string silo = Encoding.UTF8.GetString(reference[ShaLength..]);
        if (JoinFetch(sha, silo) is { } fetch)
        {
            TimeSpan remaining = MaxBlocking - time.GetElapsedTime(fetch.StartedAt);
            if (remaining > TimeSpan.Zero)
                Task.WaitAny([fetch.Result], remaining);
            if (fetch.Result.IsCompleted && fetch.Result.GetAwaiter().GetResult() is { } fetched)
                return fetched;
        }

        throw context.AwaitIndex($"Silo {silo} has not sent the text of the script");
    }

    /// <summary>Returns the fetch in flight or starts one, unless there are too many.</summary>
    private Fetch? JoinFetch(string sha, string silo)
    {
        lock (_lock)
        {
            if (!_fetches.TryGetValue(sha + silo, out Fetch? fetch) && _fetches.Count < MaxFetches)
            {
                fetch = new Fetch(Task.Run(() => FetchAsync(sha, silo)), time.GetTimestamp());
                fetch.Result.Ignore();
                _fetches.Add(sha + silo, fetch);
            }

            return fetch;
        }
    }

    /// <returns>Null if the silo did not respond.</returns>
    private async Task<CompiledScript?> FetchAsync(string sha, string silo)
    {
        try
        {
            byte[] key = Encoding.ASCII.GetBytes(sha);
            if (scripts.FindBySha(key) is { } known)
                return known;
            return await port!.FetchScriptAsync(silo, sha).ConfigureAwait(false) is { } text ? scripts.AddBySha(key, text) : null;
        }
        finally
        {
            lock (_lock)
                _fetches.Remove(sha + silo);
        }
    }

    private sealed record Fetch(Task<CompiledScript?> Result, long StartedAt);
}

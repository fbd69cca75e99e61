using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting;

/// <summary>Finds the script of a call that carries only its hash, and fetches its text if this silo has not compiled it.</summary>
/// <remarks>
/// The call waits at its shard in the meantime. If the port had to send it again, the connection's later calls would overtake it. The shard
/// serves other clients, and runs the call again when the fetch has ended. Thread-safe.
/// </remarks>
internal sealed class ScriptFetches(ScriptCache scripts, IScriptPort? port, TimeProvider time)
{
    public const int ShaLength = 40;

    private const int MaxFetches = 256;
    private const int MaxReferenceBytes = 256;

    /// <summary>How long the error of a fetch is kept for its call, which may have been abandoned.</summary>
    private static readonly TimeSpan ErrorLifetime = TimeSpan.FromSeconds(2);

    private readonly Dictionary<(string Sha, string Silo), Fetch> _fetches = [];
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

        string silo = Encoding.UTF8.GetString(reference[ShaLength..]);
        JoinFetch(sha, silo, context.Wake);
        throw context.AwaitRetry($"Silo {silo} has not sent the text of the script");
    }

    /// <summary>Waits for the fetch in flight or starts one, unless there are too many.</summary>
    /// <exception cref="CommandException">The last fetch has failed. Only one call gets each error.</exception>
    private void JoinFetch(string sha, string silo, Action wake)
    {
        lock (_lock)
        {
            DropOldErrors();
            if (_fetches.TryGetValue((sha, silo), out Fetch? fetch))
            {
                if (fetch.Error is { } error)
                {
                    _fetches.Remove((sha, silo));
                    throw new CommandException(error);
                }

                fetch.Waiters.Add(wake);
            }
            else if (_fetches.Count < MaxFetches)
            {
                Fetch started = new() { Waiters = { wake } };
                _fetches.Add((sha, silo), started);
                _ = Task.Run(() => FetchAsync(sha, silo, started));
            }
        }
    }

    private void DropOldErrors()
    {
        foreach (((string, string) id, Fetch fetch) in _fetches)
        {
            if (fetch.Error is not null && time.GetElapsedTime(fetch.EndedAt) > ErrorLifetime)
                _fetches.Remove(id);
        }
    }

    private async Task FetchAsync(string sha, string silo, Fetch fetch)
    {
        bool isCompiled = false;
        string? error = null;
        try
        {
            isCompiled = await TryCompileAsync(sha, silo).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            error = CommandContext.Describe(failure);
        }

        lock (_lock)
        {
            fetch.Error = error;
            fetch.EndedAt = time.GetTimestamp();
            if (error is null)
                _fetches.Remove((sha, silo));
        }

        // A silo that did not respond is asked again only on the next tick.
        if (!isCompiled && error is null)
            return;
        foreach (Action wake in fetch.Waiters)
            wake();
    }

    /// <returns>False if the silo did not respond.</returns>
    private async Task<bool> TryCompileAsync(string sha, string silo)
    {
        byte[] key = Encoding.ASCII.GetBytes(sha);
        if (scripts.FindBySha(key) is not null)
            return true;
        if (await port!.FetchScriptAsync(silo, sha).ConfigureAwait(false) is not { } text)
            return false;
        scripts.AddBySha(key, text);
        return true;
    }

    /// <summary>A fetch that is in flight or has failed. The lock guards it, and it gets no waiter after its end.</summary>
    private sealed class Fetch
    {
        /// <summary>Wakes each shard that has a waiting call.</summary>
        public HashSet<Action> Waiters { get; } = [];

        public string? Error { get; set; }

        public long EndedAt { get; set; }
    }
}

namespace Grid.Security;

/// <summary>
/// Binds the random number that a client puts into each batch to the client's user. A shard orders and deduplicates writes by that number,
/// so a batch with another client's number could make the shard drop that client's writes.
/// </summary>
/// <remarks>
/// Thread-safe. A number belongs to the first user who sends it to any silo, for as long as that user is connected to that silo. The first
/// batch with a number on a connection waits until the other silos have been asked.
/// </remarks>
internal sealed class ClientNumbers
{
    /// <summary>Marks a number in <see cref="ICallerDirectory"/>; no client ID contains it.</summary>
    private const char KeyMark = '#';

    private readonly Callers _callers;
    private readonly ICallerDirectory _directory;
    private readonly Func<Caller, ulong, Task<bool>> _claim;
    private readonly Lock _lock = new();
    private Dictionary<string, string> _owners = new(StringComparer.Ordinal);
    private int _kept;

    public ClientNumbers(Callers callers, ICallerDirectory directory) => (_callers, _directory, _claim) = (callers, directory, ClaimAsync);

    /// <summary>How many numbers are added before those that no open connection has sent are forgotten.</summary>
    internal int MaxIdleNumbers { get; init; } = 100_000;

    /// <summary>Returns whether a caller may use a client number. Batches with the number 0 belong to no session.</summary>
    public Task<bool> MayUseAsync(Caller caller, ulong number) => number == 0 ? Task.FromResult(true) : caller.MayUseAsync(number, _claim);

    /// <summary>Returns the connected user who owns the number that another silo asks about, or null.</summary>
    public string? FindOwner(string key)
    {
        lock (_lock)
            return _owners.GetValueOrDefault(key) is { } owner && _callers.CountOf(owner) > 0 ? owner : null;
    }

    private static string KeyOf(ulong number) => $"{KeyMark}{number:x}";

    /// <summary>Records the claim before it asks, so that of two concurrent claims at different silos at least one fails.</summary>
    private async Task<bool> ClaimAsync(Caller caller, ulong number)
    {
        string key = KeyOf(number);
        bool isNew;
        lock (_lock)
        {
            // A process can return as another user, for example with a renewed certificate.
            string? owner = FindOwner(key);
            if (owner is not null && owner != caller.User)
                return false;
            if (_owners.Count >= _kept + MaxIdleNumbers)
                ForgetIdle();
            isNew = owner is null;
            _owners[key] = caller.User;
        }

        (string[] others, _) = await _directory.AskOtherSilosAsync(key).ConfigureAwait(false);
        if (others.All(user => user == caller.User))
            return true;
        lock (_lock)
        {
            if (isNew && _owners.GetValueOrDefault(key) == caller.User)
                _owners.Remove(key);
        }

        return false;
    }

    private void ForgetIdle()
    {
        HashSet<string> used = [.. _callers.Connected.SelectMany(static caller => caller.Numbers).Select(KeyOf)];
        _owners = new Dictionary<string, string>(_owners.Where(pair => used.Contains(pair.Key)), StringComparer.Ordinal);
        _kept = _owners.Count;
    }
}

namespace Grid.Silo.Rebalancing;

/// <summary>Limits the concurrent handovers of each silo, as the old or the new primary. Handovers of other silos do not wait.</summary>
/// <remarks>Thread-safe. Bounded by the number of callers.</remarks>
internal sealed class HandOverSlots(int slotsPerSilo)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, int> _taken = [];
    private readonly List<Request> _waiting = [];

    /// <summary>Waits for slots on both silos, which the caller must release.</summary>
    public Task TakeAsync(string source, string receiver, int slots = 1)
    {
        lock (_lock)
        {
            if (TryTake(source, receiver, slots))
                return Task.CompletedTask;
            Request request = new(source, receiver, slots, new TaskCompletionSource());
            _waiting.Add(request);
            return request.Granted.Task;
        }
    }

    /// <summary>Releases the slots, and passes them on in the order of the requests.</summary>
    public void Release(string source, string receiver, int slots = 1)
    {
        List<Request> granted = [];
        lock (_lock)
        {
            Count(source, -slots);
            Count(receiver, -slots);
            foreach (Request request in _waiting)
            {
                if (TryTake(request.Source, request.Receiver, request.Slots))
                    granted.Add(request);
            }

            _waiting.RemoveAll(granted.Contains);
        }

        foreach (Request request in granted)
            request.Granted.SetResult();
    }

    private bool TryTake(string source, string receiver, int slots)
    {
        if (Math.Max(_taken.GetValueOrDefault(source), _taken.GetValueOrDefault(receiver)) + slots > slotsPerSilo)
            return false;
        Count(source, slots);
        Count(receiver, slots);
        return true;
    }

    private void Count(string silo, int change)
    {
        int taken = _taken.GetValueOrDefault(silo) + change;
        if (taken == 0)
            _taken.Remove(silo);
        else
            _taken[silo] = taken;
    }

    private sealed record Request(string Source, string Receiver, int Slots, TaskCompletionSource Granted);
}

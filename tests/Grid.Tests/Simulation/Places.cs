namespace Grid.Tests.Simulation;

/// <summary>A silo's sync permits, granted in request order. A grant may arrive after the request was withdrawn.</summary>
internal sealed class Places(SimSilo silo, int placesMax)
{
    private readonly List<SimPrimary> _holders = [];
    private readonly List<(SimPrimary Primary, long Request)> _waiting = [];
    private readonly List<(SimPrimary Primary, long Request)> _untold = [];

    public void Request(SimPrimary primary, long request)
    {
        _waiting.Add((primary, request));
        GrantFree();
    }

    public void Release(SimPrimary primary)
    {
        _holders.Remove(primary);
        _waiting.RemoveAll(one => one.Primary == primary);
        _untold.RemoveAll(one => one.Primary == primary);
        GrantFree();
    }

    /// <summary>Returns whether the primary has not yet been notified of the permit that it requested.</summary>
    public bool IsWaiting(SimPrimary primary) => _waiting.Concat(_untold).Any(one => one.Primary == primary);

    private void GrantFree()
    {
        while (_holders.Count < placesMax && _waiting.Count > 0)
        {
            (SimPrimary Primary, long Request) next = _waiting[0];
            _waiting.RemoveAt(0);
            _holders.Add(next.Primary);
            _untold.Add(next);
            silo.World.After(silo.World.Random.Below(silo.World.Plan.PermitUsMax), silo, () =>
            {
                _untold.Remove(next);
                next.Primary.SyncPermitted(next.Request);
            });
        }
    }
}

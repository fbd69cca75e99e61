namespace Grid.Client.Security;

/// <summary>Remembers the certificates whose renewal was overdue when a client presented them.</summary>
/// <remarks>Thread-safe. Only a handshake shows a client's current certificate, because a connection outlives a renewal.</remarks>
internal sealed class OverdueCertificates
{
    public const int MaxCount = 16;

    /// <summary>The time after which a client that has not connected again is considered retired.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromDays(1);

    private readonly List<(CertificateLifetime Lifetime, DateTime SeenAt)> _seen = [];

    /// <summary>Records an accepted certificate in place of an earlier one with its subject.</summary>
    public void Add(CertificateLifetime lifetime, DateTime now)
    {
        lock (_seen)
        {
            _seen.RemoveAll(seen => seen.Lifetime.Subject == lifetime.Subject || now - seen.SeenAt >= Retention);
            if (now > lifetime.RenewBy)
                _seen.Add((lifetime, now));
            if (_seen.Count > MaxCount)
                _seen.Remove(_seen.MaxBy(static seen => seen.Lifetime.Until));
        }
    }

    public CertificateLifetime[] Get(DateTime now)
    {
        lock (_seen)
            return [.. _seen.Where(seen => now - seen.SeenAt < Retention).Select(static seen => seen.Lifetime)];
    }
}

using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Following.Links;
using Grid.Silo.Resources;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests the warnings about certificates that expire and limits that fill up.</summary>
public sealed class ExpiryTests
{
    private static readonly DateTime Start = new(2030, 1, 1, 0, 0, 0, DateTimeKind.Utc);
    private static readonly CertificateLifetime Lifetime = new("CN=a", Start, Start.AddDays(100));

    [Theory]
    [InlineData(UsedCertificate.SiloRole, 79, null)]
    [InlineData(UsedCertificate.SiloRole, 81, false)]
    [InlineData(UsedCertificate.AuthorityRole, 101, true)]
    [InlineData(UsedCertificate.ClientRole, 101, false)]
    public void A_certificate_is_reported_in_the_last_fifth_of_its_lifetime(string role, int day, bool? isError) =>
        Assert.Equal(isError, ResourceRules.Check("a", [new UsedCertificate(role, Lifetime)], Start.AddDays(day)).SingleOrDefault()?.IsError);

    [Theory]
    [InlineData(80, "None", null)]
    [InlineData(81, "None", "keyspace_bytes.full")]
    [InlineData(100, "LeastRecentlyUsed", null)]
    public void A_keyspace_is_reported_before_it_rejects_writes(long bytes, string eviction, string? check)
    {
        LimitedKeyspace keyspace = new() { Name = "a", Entries = 5, Bytes = bytes, BytesMax = 100, Eviction = eviction };
        Assert.Equal(check, ResourceRules.Check(keyspace).SingleOrDefault()?.Check);
    }

    [Fact]
    public void A_client_certificate_is_reported_until_it_is_renewed_or_retired()
    {
        DateTime now = Start.AddDays(90);
        OverdueCertificates clients = new();
        clients.Add(Lifetime, now);
        Assert.Equal([Lifetime], clients.Get(now));
        Assert.Empty(clients.Get(now + OverdueCertificates.Retention));

        clients.Add(Lifetime with { From = now, Until = now.AddDays(100) }, now);
        Assert.Empty(clients.Get(now));

        for (int i = 0; i <= OverdueCertificates.MaxCount; i++)
            clients.Add(Lifetime with { Subject = $"CN={i}" }, now);
        Assert.Equal(OverdueCertificates.MaxCount, clients.Get(now).Length);
    }

    [Fact]
    public void The_certificate_of_a_link_is_read_from_its_secrets()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate =
            new CertificateRequest(Lifetime.Subject, key, HashAlgorithmName.SHA256).CreateSelfSigned(Lifetime.From, Lifetime.Until);
        Assert.Equal([Lifetime], LinkCredentials.LifetimesOf(new() { [FollowSecrets.Certificate] = certificate.ExportCertificatePem() }, ""));
        Assert.Empty(LinkCredentials.LifetimesOf(new() { [FollowSecrets.Credentials] = "missing" }, ""));
    }
}

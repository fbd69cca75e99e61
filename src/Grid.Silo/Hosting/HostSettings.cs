using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>The silo settings in an application's configuration, read when the host is built.</summary>
/// <remarks>
/// Registered as a host service. Applying any part fails while any setting is invalid, so that all errors are reported together.
/// </remarks>
internal sealed class HostSettings
{
    private const int FreePortTries = 100;

    /// <summary>The ports already assigned to silos in this process.</summary>
    private static readonly ConcurrentDictionary<int, int> Given = new();

    private readonly SectionReader _reader;
    private readonly IConfiguration _configuration;
    private readonly string _connection;
    private readonly ConnectionText _cluster;
    private readonly IPAddress? _address;
    private readonly bool _prefersFreePorts;

    /// <summary>Reads the settings.</summary>
    /// <param name="configuration">The application's configuration.</param>
    /// <param name="tests">Detects a test server, in which the application probably runs alongside other instances.</param>
    /// <param name="reader">The reader that collects the errors and warnings, or null for a new one.</param>
    public HostSettings(IConfiguration configuration, TestHosts? tests = null, SectionReader? reader = null)
    {
        _configuration = configuration;
        _reader = reader ?? new SectionReader(configuration);
        Silo = _reader.Read(SiloFactsSettings.Section, new SiloFactsSettings());
        Grid = _reader.Read(GridConstants.ConfigurationSection, new GridOptions());
        _connection = ConnectionText.NameIn(configuration);
        _cluster = ConnectionText.Parse(configuration.GetConnectionString(_connection), forSilo: true, out string? problem);
        if (problem is not null)
            Errors.Add($"ConnectionStrings:{_connection} {problem}.");
        CheckTwice(nameof(SiloFactsSettings.ClusterId), Silo.ClusterId, _cluster.ClusterId, "cluster");
        CheckTwice(nameof(SiloFactsSettings.ServiceId), Silo.ServiceId, _cluster.ServiceId, "service");
        FirstSilo = ResolveAny(_cluster.Silos);
        if (_cluster is { Silos.Count: 0, Gateways.Count: > 0 })
        {
            _reader.Warnings.Add(
                $"ConnectionStrings:{_connection} lists only gateways, which a silo cannot join. To join that cluster, add silos=HOST:PORT " +
                "with its silo ports.");
        }

        _address = Silo.Address.Length > 0 ? Own(Silo.Address) : FirstSilo is null ? IPAddress.Loopback : Towards(FirstSilo);

        // A connection string can name this silo by its default port.
        _prefersFreePorts = tests is { HasWebTestServer: true } && FirstSilo is null;
        if (_prefersFreePorts && !IsSet(nameof(SiloFactsSettings.SiloPort)))
            Silo.SiloPort = 0;
        if (_prefersFreePorts && !IsSet(nameof(SiloFactsSettings.GatewayPort)))
            Silo.GatewayPort = 0;
        HasAnyPort = Silo.SiloPort == 0;
        Silo.SiloPort = HasAnyPort ? FreePort() : Silo.SiloPort;
        while (Silo.GatewayPort == 0)
            Silo.GatewayPort = FreePort() is int port && port != Silo.SiloPort ? port : 0;
        if (Silo.SiloPort == Silo.GatewayPort)
            Errors.Add($"Silo:SiloPort and Silo:GatewayPort are both {Silo.SiloPort}; they must differ.");
    }

    /// <summary>The <c>Silo</c> section, with dynamic ports resolved.</summary>
    public SiloFactsSettings Silo { get; }

    /// <summary>Whether the silo port is dynamic, so that its next user is probably a different silo.</summary>
    public bool HasAnyPort { get; }

    /// <summary>The <c>Grid</c> section, before the application's code changes it.</summary>
    public GridOptions Grid { get; }

    /// <summary>The first silo in the connection string whose name resolves, or null.</summary>
    public IPEndPoint? FirstSilo { get; }

    /// <summary>The silos in the connection string.</summary>
    public IReadOnlyList<HostPort> Silos => _cluster.Silos;

    /// <summary>A message for each setting that has no effect.</summary>
    public IReadOnlyList<string> Warnings => _reader.Warnings;

    private List<string> Errors => _reader.Errors;

    /// <summary>Throws if any setting is invalid.</summary>
    /// <exception cref="OptionsValidationException">Lists every invalid setting.</exception>
    public void Check()
    {
        if (Errors.Count > 0)
            throw new OptionsValidationException(GridConstants.ConfigurationSection, typeof(GridOptions), Errors);
    }

    /// <summary>Applies the current <c>Grid</c> section, which may have changed since startup.</summary>
    /// <exception cref="OptionsValidationException">A setting is invalid.</exception>
    public void ApplyTo(GridOptions options)
    {
        Check();
        SectionReader now = new(_configuration);
        now.Read(GridConstants.ConfigurationSection, options);
        if (now.Errors.Count > 0)
            throw new OptionsValidationException(GridConstants.ConfigurationSection, typeof(GridOptions), now.Errors);
    }

    /// <summary>
    /// Sets the cluster and service IDs from the configuration, then the application's options, then the default <c>grid</c>.
    /// </summary>
    public void ApplyTo(ClusterOptions cluster)
    {
        Check();
        cluster.ClusterId = Configured(Silo.ClusterId, _cluster.ClusterId) ?? (cluster.ClusterId is ClusterOptions.DefaultClusterId ? ConnectionText.DefaultId : cluster.ClusterId);
        cluster.ServiceId = Configured(Silo.ServiceId, _cluster.ServiceId) ?? (cluster.ServiceId is ClusterOptions.DefaultServiceId ? ConnectionText.DefaultId : cluster.ServiceId);
    }

    /// <summary>Sets the silo's endpoints.</summary>
    /// <param name="endpoints">The Orleans options as set by the application.</param>
    /// <param name="clustersItself">Whether the application configures clustering itself. Orleans then chooses the address if none is
    /// configured.</param>
    public void ApplyTo(EndpointOptions endpoints, bool clustersItself)
    {
        Check();
        if (Silo.Address.Length > 0 || (!clustersItself && endpoints.AdvertisedIPAddress is null))
            endpoints.AdvertisedIPAddress = _address!;
        bool replacesDefaults = _prefersFreePorts && !clustersItself;
        if (IsSet(nameof(SiloFactsSettings.SiloPort)) || (replacesDefaults && endpoints.SiloPort == EndpointOptions.DEFAULT_SILO_PORT))
            endpoints.SiloPort = Silo.SiloPort;
        if (IsSet(nameof(SiloFactsSettings.GatewayPort)) || (replacesDefaults && endpoints.GatewayPort == EndpointOptions.DEFAULT_GATEWAY_PORT))
            endpoints.GatewayPort = Silo.GatewayPort;
    }

    private bool IsSet(string key) => _configuration[$"{SiloFactsSettings.Section}:{key}"] is not null;

    private static string? Configured(string setting, string? connection) => setting.Length > 0 ? setting : connection;

    private void CheckTwice(string key, string setting, string? connection, string part)
    {
        if (setting.Length > 0 && connection is not null && setting != connection)
            Errors.Add($"Silo:{key} is '{setting}', but ConnectionStrings:{_connection} specifies {part}={connection}. Remove one of them.");
    }

    /// <summary>Container platforms remove the name of a stopped instance, which must not keep the others from starting.</summary>
    private IPEndPoint? ResolveAny(IReadOnlyList<HostPort> silos)
    {
        foreach (HostPort silo in silos)
        {
            if (OwnHostName.ResolveAmong(silo.Host, silos) is { } address)
                return new IPEndPoint(address, silo.Port);
        }

        foreach (HostPort silo in silos)
            Errors.Add($"ConnectionStrings:{_connection} lists the silo {silo}, but the host name '{silo.Host}' cannot be resolved.");
        return null;
    }

    private IPAddress? Own(string host)
    {
        IPAddress? address = OwnHostName.ResolveAmong(host, Silos);
        if (address is null)
            Errors.Add($"Silo:Address is '{host}', which is not an IP address or a resolvable host name. Set it to the address at which other silos and clients reach this silo.");
        else if (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any))
            Errors.Add($"Silo:Address is {address}, which other machines cannot connect to. Set it to the address at which other silos and clients reach this silo.");
        return address;
    }

    private IPAddress? Towards(IPEndPoint other)
    {
        if (OwnHostName.Towards(other) is { } local)
            return local;
        Errors.Add($"This machine has no route to the first silo, {other} (ConnectionStrings:{_connection}). Set Silo:Address to the " +
            "address at which other silos and clients reach this silo.");
        return null;
    }

    /// <summary>
    /// Returns a free port. Avoids ports already assigned in this process, whose silos may not be listening yet, unless every attempt
    /// returns one.
    /// </summary>
    private int FreePort()
    {
        for (int attempt = 1; ; attempt++)
        {
            using TcpListener any = new(_address ?? IPAddress.Loopback, 0);
            any.Start();
            int port = ((IPEndPoint)any.LocalEndpoint).Port;
            if (Given.TryAdd(port, attempt) || attempt == FreePortTries)
                return port;
        }
    }
}

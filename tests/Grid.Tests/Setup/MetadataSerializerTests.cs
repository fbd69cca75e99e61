using Grid.Client.Contracts.Operator;
using Grid.Server.Serving;
using Grid.Silo;
using Grid.Silo.Keyspaces;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Grid.Silo.Users;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Compares the server's serializer for metadata with that of Orleans, which earlier releases and embedded silos use.</summary>
public sealed class MetadataSerializerTests : IDisposable
{
    private readonly IHost _host;
    private readonly IGrainStorageSerializer _orleans;
    private readonly MetadataSerializer _ours;
    private int _fallbacks;

    public MetadataSerializerTests()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection([new("Silo:SiloPort", "0"), new("Silo:GatewayPort", "0")]);
        builder.AddGrid();
        _host = builder.Build();
        _orleans = _host.Services.GetRequiredService<IGrainStorageSerializer>();
        _ours = new MetadataSerializer(() =>
        {
            _fallbacks++;
            return _orleans;
        });
    }

    public void Dispose() => _host.Dispose();

    [Fact]
    public void Plain_records_have_the_same_bytes_as_in_Orleans()
    {
        Random random = new(1);
        for (int i = 0; i < 50; i++)
        {
            AssertSame((ShardRecordState)Generate(typeof(ShardRecordState), random)!);
            AssertSame((ClusterState)Generate(typeof(ClusterState), random)!);
            AssertSame((SuspensionsState)Generate(typeof(SuspensionsState), random)!);
            AssertSame((UserState)Generate(typeof(UserState), random)!);
        }

        Assert.Equal(0, _fallbacks);
    }

    /// <summary>Some of their properties start with a value that is not the default, so neither serializer restores every object.</summary>
    [Fact]
    public void Keyspaces_are_written_and_read_as_in_Orleans()
    {
        Random random = new(1);
        for (int i = 0; i < 200; i++)
        {
            var state = (KeyspacesState)Generate(typeof(KeyspacesState), random)!;
            BinaryData stored = _orleans.Serialize(state);
            Assert.Equal(stored.ToString(), _ours.Serialize(state).ToString());
            BinaryData expected = _orleans.Serialize(_orleans.Deserialize<KeyspacesState>(stored));
            Assert.Equal(expected.ToString(), _orleans.Serialize(_ours.Deserialize<KeyspacesState>(stored)).ToString());
        }

        Assert.Equal(0, _fallbacks);
    }

    [Fact]
    public void Any_text_passes_between_the_serializers()
    {
        const string Text = "\"$ref\" \\ \0\u001f\u007f\u0085\u2028 é 世 😀 <&>";
        ClusterState state = new() { ClusterId = Text, ServiceId = "2026-01-02T03:04:05Z" };
        foreach (ClusterState? read in new[]
        {
            _orleans.Deserialize<ClusterState>(_ours.Serialize(state)), _ours.Deserialize<ClusterState>(_orleans.Serialize(state)),
        })
        {
            Assert.Equal(Text, read!.ClusterId);
            Assert.Equal(state.ServiceId, read.ServiceId);
        }
    }

    [Fact]
    public void Other_types_and_repeated_objects_are_left_to_Orleans()
    {
        AssertSame(new Dictionary<int, double> { [3] = 0.5 });
        UserRecord user = new() { Name = "ann" };
        UserState read = _ours.Deserialize<UserState>(_orleans.Serialize(new UserState { Users = [user, user] }))!;
        Assert.Equal(["ann", "ann"], read.Users.Select(static each => each.Name));
    }

    /// <summary>Fills all public properties, so that a property that is added later is compared too.</summary>
    private static object? Generate(Type type, Random random)
    {
        bool isDefault = random.Next(4) == 0;
        if (type == typeof(string))
            return isDefault ? "" : random.GetString("ab1:@$+/=\"\\\n é", random.Next(20));
        if (type.IsValueType && isDefault)
            return Activator.CreateInstance(type);
        if (Nullable.GetUnderlyingType(type) is { } inner)
            return Generate(inner, random);
        if (type.IsEnum)
            return Enum.ToObject(type, random.Next(4));
        if (type == typeof(ulong))
            return ulong.MaxValue - (ulong)random.NextInt64();
        if (type == typeof(TimeSpan))
            return TimeSpan.FromTicks(random.NextInt64() >> random.Next(64));
        if (type == typeof(IReadOnlyList<string>))
            return Enumerable.Range(0, random.Next(3)).Select(static number => $"queue{number}:*").ToList();
        if (type == typeof(int))
            return random.Next(int.MinValue, int.MaxValue);
        if (type == typeof(long))
            return random.NextInt64(long.MinValue, long.MaxValue);
        if (type == typeof(bool))
            return true;
        if (type == typeof(Guid))
            return new Guid(random.GetItems<byte>([0, 1, 0xAB, 0xFF], 16));
        object made = Activator.CreateInstance(type)!;
        if (made is System.Collections.IList list)
        {
            for (int count = random.Next(4); count > 0; count--)
                list.Add(Generate(type.GenericTypeArguments[0], random));
            return list;
        }

        if (made is System.Collections.IDictionary dictionary)
        {
            for (int count = random.Next(4); count > 0; count--)
                dictionary[Generate(typeof(string), random)!] = Generate(type.GenericTypeArguments[1], random);
            return dictionary;
        }

        foreach (System.Reflection.PropertyInfo property in type.GetProperties().Where(_ => random.Next(5) > 0))
            property.SetValue(made, Generate(property.PropertyType, random));
        return made;
    }

    private void AssertSame<T>(T state)
    {
        BinaryData stored = _orleans.Serialize(state);
        Assert.Equal(stored.ToString(), _ours.Serialize(state).ToString());
        Assert.Equal(stored.ToString(), _orleans.Serialize(_ours.Deserialize<T>(stored)).ToString());
    }
}

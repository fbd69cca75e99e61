using System.Buffers;
using System.Numerics;
using System.Text;
using Grid.Client.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Xunit;

namespace Grid.Tests.Embedding;

/// <summary>Tests values and keys of types with and without an Orleans codec.</summary>
public sealed class TypeFormTests
{
    private static readonly OrleansGridSerializer Default = new(new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<Serializer>);

    [Fact]
    public void A_plain_class_is_kept_as_json_that_people_can_read()
    {
        Basket basket = new() { Owner = "Jörg <j>", Lines = [new Line("tea", 2)], Part = (7, double.NaN) };
        byte[] stored = Write(basket);
        Assert.Equal("""{"owner":"Jörg <j>","lines":[{"product":"tea","count":2}],"part":{"item1":7,"item2":"NaN"}}""", Encoding.UTF8.GetString(stored));
        Basket read = Default.Deserialize<Basket>(stored);
        Assert.Equal(basket.Lines, read.Lines);
        Assert.Equal(basket.Part, read.Part);
    }

    [Fact]
    public void A_type_that_gets_a_codec_reads_the_json_it_was_stored_as()
    {
        byte[] before = Write(new Unknown { Name = "a", Number = 7 });
        Known read = Default.Deserialize<Known>(before);
        Assert.Equal(("a", 7), (read.Name, read.Number));
        Assert.True(OrleansGridSerializer.IsOrleans(Write(read)));
        Assert.Equal("a", Default.Deserialize<Known>(Write(read)).Name);
    }

    [Fact]
    public void The_error_for_a_type_that_lost_its_codec_names_what_to_restore()
    {
        byte[] before = Write(new Known { Name = "a", Number = 7 });
        NotSupportedException refusal = Assert.Throws<NotSupportedException>(() => Default.Deserialize<Unknown>(before));
        Assert.Contains("Restore its [GenerateSerializer]", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Orleans_output_is_distinguished_from_json_by_its_first_byte()
    {
        Assert.All<byte[]>(
            [
                Write<Known?>(null), Write(new Known()), Write(1.5), Write(3.5m), Write(DateTimeOffset.UnixEpoch), Write(new List<int> { 1 }), Write(Colour.Blue), Write(true), Write(7u), Write('c'),
                Write<object>("text"), Write(new KeyValuePair<string, int>("a", 1)), Write(new Dictionary<string, int> { ["a"] = 1 }), Write((1, 2)), Write(new[] { 1, 2 }), Write(TimeSpan.Zero), Write(0.0),
            ],
            static stored => Assert.True(OrleansGridSerializer.IsOrleans(stored), Convert.ToHexString(stored)));
        Assert.All<byte[]>(
            [Write<Basket?>(null), Write(new Basket()), Write(new List<Line>()), Write(new Dictionary<string, Line>()), Write<Line[]>([])],
            static stored => Assert.False(OrleansGridSerializer.IsOrleans(stored), Convert.ToHexString(stored)));
    }

    [Fact]
    public void Json_that_other_programs_stored_is_read_with_its_byte_order_mark_or_blanks()
    {
        Assert.Equal("a", Default.Deserialize<Known>([0xEF, 0xBB, 0xBF, .. "{ \"NAME\": \"a\" }"u8]).Name);
        Assert.Equal("a", Default.Deserialize<Unknown>("  {\"name\":\"a\"}"u8).Name);
    }

    [Fact]
    public void Equal_keys_without_a_codec_have_equal_bytes() => Assert.Equal(Write(new Line("tea", 2)), Write(new Line("tea", 2)));

    [Fact]
    public void Data_that_json_would_silently_drop_is_rejected_before_it_is_stored()
    {
        WithHidden noted = new();
        ((List<string>)noted.Notes).Add("late");
        Assert.Contains("WithHidden.Notes is read back", Refusal(noted), StringComparison.Ordinal);
        Assert.Contains("WithHidden.Notes is read back", Refusal(new List<WithHidden> { noted }), StringComparison.Ordinal);
        Assert.Contains("cannot be read back", Refusal<Shape>(new Circle()), StringComparison.Ordinal);
        Assert.Contains("a Dog in Animal is read back as another type", Refusal<Animal>(new Dog()), StringComparison.Ordinal);
        Assert.Contains("[GenerateSerializer]", Refusal<object>(new Basket()), StringComparison.Ordinal);
    }

    [Fact]
    public void A_type_that_round_trips_needs_no_attributes()
    {
        Assert.Equal("a", Again(new WithParameter("a")).Name);
        Assert.Equal("fixed", Again(new WithoutSetter()).Name);
        Assert.Equal("A", Again(new WithCache { Name = "a" }).Shown);
        Assert.Equal(3, Assert.IsType<Square>(Again<Figure>(new Square { Side = 3 })).Side);
        Assert.Equal(new Dictionary<string, Line> { ["x"] = new("tea", 2) }, Again(new Dictionary<string, Line> { ["x"] = new("tea", 2) }));
        Assert.Equal(new Vector3(1, 2, 3), Again(new Vector3(1, 2, 3)));
        Assert.Null(Again<Basket?>(null));
    }

    private static T Again<T>(T value) => Default.Deserialize<T>(Write(value));

    private static string Refusal<T>(T value) => Assert.Throws<NotSupportedException>(() => Write(value)).Message;

    private static byte[] Write<T>(T value)
    {
        ArrayBufferWriter<byte> written = new();
        Default.Serialize(value, written);
        return written.WrittenSpan.ToArray();
    }
}

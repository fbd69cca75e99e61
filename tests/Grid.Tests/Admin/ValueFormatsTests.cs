using System.Buffers;
using System.Text;
using Grid.Admin.Data;
using Grid.Client.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Xunit;

namespace Grid.Tests.Admin;

/// <summary>Compares the data browser's encodings with those of the client.</summary>
public sealed class ValueFormatsTests : IDisposable
{
    private readonly ServiceProvider _services = new ServiceCollection().AddSerializer().BuildServiceProvider();

    public void Dispose() => _services.Dispose();

    [Fact]
    public void An_edit_stores_what_the_client_would_store_for_the_same_type()
    {
        Check("Ada", " 12 ", " 12 ", ValueFormat.Text);
        Check("007", "008", "008", ValueFormat.Text);
        Check("{not JSON", "{", "{", ValueFormat.Text);
        Check(7L, " -8 ", -8L, ValueFormat.Integer);
        Check(Guid.Empty, "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF", Guid.AllBitsSet, ValueFormat.Guid);
        Check(84.93m, "-90.10", -90.10m, ValueFormat.Decimal);
        const string Indented = "{\n  \"name\": \"b \\\" c\",\n  \"id\": 18446744073709551615\n}";
        Check(new Line("a", 1), Indented, new Line("b \" c", ulong.MaxValue), ValueFormat.Json);

        void Check<T>(T stored, string typed, T expected, ValueFormat format)
        {
            ShownBytes shown = ShownBytes.Of(Store(stored));
            Assert.Equal((format, true), (shown.Format, shown.IsEditable));
            Assert.Equal(Store(stored), ValueFormats.Replace(Store(stored), shown.Text, format));
            Assert.Equal(Store(expected), ValueFormats.Replace(Store(stored), typed, format));
        }
    }

    [Fact]
    public void A_json_scalar_keeps_the_line_feed_that_identifies_it()
    {
        byte[] stored = Store(2.5, JsonForm<double>.Shared);
        Assert.Equal(Store(-1.0, JsonForm<double>.Shared), ValueFormats.Replace(stored, "-1", ValueFormats.Detect(stored)));
    }

    [Theory]
    [InlineData("7", "seven")]
    [InlineData("7", "7.5")]
    [InlineData("7", "9223372036854775808")]
    [InlineData("00000000-0000-0000-0000-000000000000", "0")]
    [InlineData("{}", "")]
    [InlineData("{}", "{\"a\":1 2}")]
    [InlineData("{}", "[]")]
    [InlineData("\n1", "\"1\"")]
    public void An_edit_that_would_change_the_type_is_rejected(string stored, string typed)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(stored);
        Assert.Throws<FormatException>(() => ValueFormats.Replace(bytes, typed, ValueFormats.Detect(bytes)));
    }

    [Theory]
    [InlineData("1,5")]
    [InlineData("0.12345678901234567890123456789")]
    [InlineData("79228162514264337593543950335.4")]
    public void A_decimal_is_never_rounded_or_replaced_by_text(string typed) =>
        Assert.Throws<FormatException>(() => ValueFormats.Replace(Store(1m), typed, format: null));

    [Fact]
    public void A_value_that_its_text_does_not_reproduce_is_not_editable()
    {
        byte[][] values = [Store(1.5), Store(true), Store(DateTimeOffset.UnixEpoch), Store("a\r\nb"), Store(new string('a', (16 << 10) + 1))];
        Assert.All(values, static value => Assert.False(ShownBytes.Of(value, maxBytes: 1 << 20).IsEditable));
        Assert.Equal(new ShownBytes("a…", 4, false, ValueFormat.Text, true), ShownBytes.Of("a€"u8, maxBytes: 3));
    }

    private byte[] Store<T>(T value, Form<T>? form = null)
    {
        ArrayBufferWriter<byte> bytes = new();
        (form ?? Form<T>.For(new OrleansGridSerializer(_services.GetRequiredService<Serializer>))).Write(value, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    private sealed record Line(string Name, ulong Id);
}
